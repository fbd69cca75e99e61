using System.Runtime.CompilerServices;
using System.Text;
using Grid.Core.Tests.Disk.Simulated;
using Grid.Formats.Journal;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Disk;

/// <summary>Tests version 1 of the journal and checkpoint formats, which must stay readable in every release.</summary>
public sealed class JournalFilesTests : IDisposable
{
    private const string Cluster = "golden";
    private const int Space = 2;
    private static readonly Guid First = new(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11);
    private static readonly Guid Second = new(2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11);
    private static readonly JournalOptions Options = new() { Cluster = Cluster, SegmentBytes = 600 };

    private readonly PagePool _pages = new();
    private readonly byte[] _mutation = new byte[200];

    public void Dispose() => Assert.Equal(0, _pages.RentedBytes);

    /// <summary>The last flush also starts a third segment.</summary>
    [Fact]
    public void The_files_have_the_bytes_of_the_golden_file() => Assert.Equal(Golden(), Lines(Write()).SkipLast(1));

    [Fact]
    public void The_golden_files_are_read()
    {
        SimFolder folder = Folder(Golden());
        using CopyJournal journal = CopyJournal.Open(folder, Options);
        Assert.Equal([3, 4], journal.Found.Select(static copy => copy.Shard));

        using ShardCopy whole = journal.Found[0].Restore(Make(3), new ReplicaOptions())!;
        Assert.Null(journal.Found[0].Flaw);
        Assert.Equal((First, Second), (whole.Name.CopyId, whole.Lineage));
        Assert.Equal(new LogPosition(2, 6), whole.Position);
        Assert.Equal([new EpochStart(1, 1), new EpochStart(2, 5)], whole.History.Starts);
        Assert.Equal((5, 7, 9), (whole.Applied, whole.EpochSeen, whole.RecordVersionSeen));
        Assert.Equal(["a=1", "b=2"], Entries(whole));

        using ShardCopy other = journal.Found[1].Restore(Make(4), new ReplicaOptions())!;
        Assert.Equal(Second, other.Name.CopyId);
        Assert.Equal(new LogPosition(1, 3), other.Position);
        Assert.Equal(["c=3"], Entries(other));
    }

    [Fact]
    public void The_last_moment_that_the_clocks_showed_is_read()
    {
        ClockMoment clock = new(1, 2, 3, First);
        SimFolder folder = new(new SimRandom(1));
        using (CopyJournal journal = CopyJournal.Open(folder, Options with { Clock = () => clock }))
        {
            Assert.Null(journal.LastMoment);
            using ShardCopy copy = Begin(3, First);
            Round(journal, copy);
            clock = new ClockMoment(1_790_000_000_000, -3_600_000, 5_000_000_000, Second);
            Append(copy, 1, Set("a", "1"));
            Round(journal, copy);
        }

        using CopyJournal after = CopyJournal.Open(folder, Options);
        Assert.Equal(clock, after.LastMoment);
        using CopyJournal golden = CopyJournal.Open(Folder(Golden()), Options);
        Assert.Null(golden.LastMoment);
    }

    /// <summary>The process may run out of memory partway through a copy.</summary>
    [Fact]
    public void An_aborted_collection_is_repeated_without_losing_mutations()
    {
        SimFolder folder = new(new SimRandom(1));
        using (CopyJournal journal = CopyJournal.Open(folder, Options))
        {
            using ShardCopy copy = Begin(3, First);
            Round(journal, copy);
            Append(copy, 1, Set("a", "1"));
            Assert.True(journal.Take(copy));
            journal.Abandon();
            Round(journal, copy);
        }

        using CopyJournal after = CopyJournal.Open(folder, Options);
        JournaledCopy found = Assert.Single(after.Found);
        Assert.Null(found.Flaw);
        Assert.Equal(new LogPosition(1, 3), found.Position);
    }

    [Fact]
    public void Files_of_another_cluster_are_refused_and_not_touched() => Refuses(Golden(), Options with { Cluster = "other" }, "belongs to the cluster golden");

    [Fact]
    public void Files_of_a_later_release_are_refused_and_not_touched()
    {
        string[] files = Golden();
        int last = Array.FindLastIndex(files, static line => line.StartsWith("log-", StringComparison.Ordinal));
        string name = files[last].Split(' ')[0];
        byte[] segment = Convert.FromHexString(files[last].Split(' ')[1]);
        segment[8] = 2;
        SegmentHeader.Seal(segment);
        files[last] = $"{name} {Convert.ToHexString(segment)}";
        Refuses(files, Options, "was written by a later release");
    }

    [Fact]
    public void The_file_with_the_format_level_is_not_a_segment()
    {
        string fence = $"{FormatFence.FileName} {Convert.ToHexString(FormatFence.Encode(2))}";
        using CopyJournal journal = CopyJournal.Open(Folder([.. Golden(), fence]), Options);
        Assert.Empty(journal.Damages);
        Assert.NotEmpty(journal.Found);
    }

    private static void Refuses(string[] files, JournalOptions options, string why)
    {
        SimFolder folder = Folder(files);
        JournalRefusedException refused = Assert.Throws<JournalRefusedException>(() => CopyJournal.Open(folder, options));
        Assert.Contains(why, refused.Message, StringComparison.Ordinal);
        Assert.Equal(files, Lines(folder));
    }

    private static SimFolder Folder(string[] files)
    {
        SimFolder folder = new(new SimRandom(1));
        foreach (string[] file in files.Select(static line => line.Split(' ')))
        {
            using IDiskFile made = folder.Create(file[0]);
            made.Append(Convert.FromHexString(file[1]));
            made.Flush();
        }

        folder.Flush();
        return folder;
    }

    private static string[] Golden([CallerFilePath] string path = "") => File.ReadAllLines(Path.Combine(Path.GetDirectoryName(path)!, "golden-journal-1.txt"));

    private static string[] Lines(SimFolder folder) => [.. folder.List().Select(name =>
    {
        using MemoryStream contents = new();
        folder.OpenRead(name).CopyTo(contents);
        return $"{name} {Convert.ToHexString(contents.ToArray())}";
    })];

    private static string[] Entries(ShardCopy copy)
    {
        Texts texts = new();
        using ShardSnapshot scan = copy.Store.BeginSnapshot(copy.Store.LastVersion);
        while (scan.Next(texts, int.MaxValue, int.MaxValue))
        {
        }

        return [.. texts.Found.Order()];
    }

    private Func<Guid?, ShardCopy> Make(int shard) => id => new ShardCopy(shard, new CopyName("silo", id!.Value), _pages);

    /// <summary>Writes every kind of record, a truncation, a checkpoint and a second segment.</summary>
    private SimFolder Write()
    {
        SimFolder folder = new(new SimRandom(1));
        using CopyJournal journal = CopyJournal.Open(folder, Options);
        using ShardCopy one = Begin(3, First), other = Begin(4, Second), ended = Begin(5, First);
        Append(other, 1, Set("c", "3"));
        Round(journal, one, other, ended);
        Append(one, 1, Set("a", "1"));
        Append(one, 1, Set("b", "lost"));
        one.ApplyUpTo(3);
        other.ApplyUpTo(3);
        Round(journal, one, other, ended);
        journal.Begin(one, Bases.Write(folder, one, tag: 0x77, packed: false));
        one.CutTail(3);
        Round(journal, one, other);
        journal.End(5, First);
        Append(one, 1, Set("b", "2"));
        Append(one, 2, Mutation.WriteBarrier(_mutation));
        Append(one, 2, Set("b", "3"));
        one.ApplyUpTo(5);
        one.Observe(7, 9);
        Round(journal, one, other);
        return folder;
    }

    private ShardCopy Begin(int shard, Guid id)
    {
        ShardCopy copy = new(shard, new CopyName("silo", id), _pages) { State = CopyState.Complete, Lineage = Second };
        Append(copy, 1, Mutation.WriteBarrier(_mutation));
        Append(copy, 1, Mutation.WriteCreateKeyspace(_mutation, Space, "space"));
        return copy;
    }

    private int Set(string key, string value) => Mutation.WriteSet(_mutation, Space, Encoding.ASCII.GetBytes(key), Encoding.ASCII.GetBytes(value), 0);

    private void Append(ShardCopy copy, long epoch, int length) =>
        copy.Append(new LogSlice { Epoch = epoch, FirstOffset = copy.Log.EndOffset + 1, Count = 1, Bytes = _mutation.AsSpan(0, length) });

    private static void Round(CopyJournal journal, params ShardCopy[] copies)
    {
        foreach (ShardCopy copy in copies)
            Assert.True(journal.Take(copy));
        journal.Write(flush: true);
        foreach (ShardCopy copy in copies)
        {
            journal.Confirm(copy);
            Assert.Equal(copy.Log.EndOffset, copy.Persisted);
        }
    }

    private sealed class Texts : ISnapshotSink
    {
        public List<string> Found { get; } = [];

        public void OnKeyspace(int id, string name) => Assert.Equal((Space, "space"), (id, name));

        public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version) =>
            Found.Add($"{Encoding.ASCII.GetString(key)}={Encoding.ASCII.GetString(value)}");
    }
}
