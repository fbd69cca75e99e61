using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Silo;
using Grid.Silo.Disks;
using Grid.Silo.Events;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that a copy that is not on disk yet gets its first checkpoint under any write load.</summary>
public sealed class CopyBasesTests : IAsyncLifetime
{
    private const int Shard = 3;
    private const int ValueBytes = 32 << 10;

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-bases-");
    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());
    private readonly GridSettings _settings = new(Options.Create(new GridOptions { FlushMs = 10, BacklogBytesMax = 64 << 10, SyncPinBytes = 1 << 20 }));
    private readonly FileFolder _folder;
    private readonly CopyBases _bases;
    private readonly CopyWriter _writer;
    private CopyJournal? _journal;

    public CopyBasesTests()
    {
        _folder = FileFolder.Open(_home.FullName);
        _bases = new CopyBases(_host, _settings, OperationMeter.Unpublished, NullLogger<CopyBases>.Instance, TimeProvider.System)
        {
            RetryMs = 10,
        };
        CopyDisk disk = SiloDisk.Create(new FakeSilo(), _settings, new FailureReporter(new EventRing(_host.Silo, new FakeTimeProvider()), new FakeTimeProvider()), TimeProvider.System);
        _writer = new CopyWriter(_host, disk, _bases, _settings, NullLogger<CopyWriter>.Instance);
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _bases.StopAsync();
        _writer.End();
        _writer.Dispose();
        _journal?.Dispose();
        _bases.Dispose();
        _host.Dispose();
        _folder.Dispose();
        _home.Delete(recursive: true);
    }

    /// <summary>20 values exceed the backlog. 50 exceed the retention budget of a first attempt, which doubles on each retry.</summary>
    [Theory]
    [InlineData(20)]
    [InlineData(50)]
    public void Its_first_checkpoint_is_valid_although_concurrent_writes_overran_the_backlog(int values)
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        hosted.Use(BeginLoaded);
        BusyFolder folder = new(_folder, () => Write(hosted, values));
        _journal = CopyJournal.Open(folder, new JournalOptions { Cluster = "cluster" });
        _bases.Start(folder);
        _writer.Start(_journal);
        Assert.True(SpinWait.SpinUntil(() => hosted.Copy.Persisted > 0, TimeSpan.FromMinutes(2)), "The copy is not on disk.");
        Assert.True(SpinWait.SpinUntil(() => hosted.Use(static copy => copy.Persisted == copy.Log.EndOffset), TimeSpan.FromMinutes(2)));
        Assert.Null(hosted.Copy.Log.Hold);
    }

    [Fact]
    public void The_log_that_is_retained_for_a_checkpoint_cannot_fill_the_memory_limit() =>
        Assert.Equal(16 << 20, new GridOptions { MemoryMax = "64MiB" }.MaxCheckpointLogBytes);

    [Theory]
    [InlineData("*.gridlog")]
    [InlineData("base-*")]
    public void A_copy_is_written_again_after_another_program_deletes_its_files(string pattern)
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        hosted.Use(BeginLoaded);
        _journal = CopyJournal.Open(_folder, new JournalOptions { Cluster = "cluster" });
        _bases.Start(_folder);
        _writer.Start(_journal);
        Write(hosted, 1);
        Assert.True(SpinWait.SpinUntil(() => hosted.Copy.Persisted == 11, TimeSpan.FromMinutes(2)));

        Array.ForEach(_home.GetFiles(pattern), static file => file.Delete());
        Assert.True(SpinWait.SpinUntil(() => _home.GetFiles("log-*2.gridlog").Length > 0, TimeSpan.FromMinutes(2)), "The loss was not noticed.");
        Write(hosted, 1);
        Assert.True(SpinWait.SpinUntil(() => hosted.Copy.Persisted == 12, TimeSpan.FromMinutes(2)));

        _writer.End();
        using CopyJournal next = CopyJournal.Open(_folder, new JournalOptions { Cluster = "cluster" });
        JournaledCopy found = Assert.Single(next.Found);
        using ShardCopy? restored = found.Restore(id => _host.MakeCopy(Shard, id ?? Guid.NewGuid()), _settings.Current.ToReplicaOptions());
        Assert.Equal((null, 12), (found.Flaw, restored?.Log.EndOffset));
        Assert.Empty(next.Damages);
    }

    /// <summary>Sets up a copy as it is after a full sync whose payload did not reach the disk.</summary>
    private static bool BeginLoaded(ShardCopy copy)
    {
        copy.BeginAt(10, [new EpochStart(1, 1)]);
        copy.Store.GetOrCreate(0, "space");
        copy.State = CopyState.Complete;
        copy.ApplyUpTo(10);
        return true;
    }

    private static void Write(HostedCopy hosted, int values) => hosted.Use(copy =>
    {
        for (int i = 0; i < values; i++)
            copy.Log.Commit(Mutation.WriteSet(copy.Log.Reserve(1, Mutation.LengthMax(1, ValueBytes)), 0, "k"u8, new byte[ValueBytes], 0));
        copy.ApplyUpTo(copy.Log.EndOffset);
        copy.Log.DropBefore(copy.Applied + 1, 64 << 10);
        return true;
    });

    /// <summary>A folder that runs a callback on each write to a checkpoint.</summary>
    private sealed class BusyFolder(FileFolder folder, Action whenBaseGrows) : IDiskFolder
    {
        public IReadOnlyList<string> List() => folder.List();

        public IDiskFile Create(string name) => name.StartsWith("base-", StringComparison.Ordinal) ? new BusyFile(folder.Create(name), whenBaseGrows) : folder.Create(name);

        public Stream OpenRead(string name) => folder.OpenRead(name);

        public void Rename(string from, string to) => folder.Rename(from, to);

        public void Delete(string name) => folder.Delete(name);

        public void Flush(string name) => folder.Flush(name);

        public void Flush() => folder.Flush();
    }

    private sealed class BusyFile(IDiskFile file, Action whenItGrows) : IDiskFile
    {
        public long Length => file.Length;

        public void Append(ReadOnlySpan<byte> bytes)
        {
            whenItGrows();
            file.Append(bytes);
        }

        public void Flush() => file.Flush();

        public void Dispose() => file.Dispose();
    }
}
