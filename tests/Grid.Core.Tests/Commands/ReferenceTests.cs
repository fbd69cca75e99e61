using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Sessions;
using Grid.Storage;
using Grid.Storage.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.LargeValueTests;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests the renames of strings and the copies of collections that the log has without their values.</summary>
public sealed class ReferenceTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Replies_and_data_equal_those_with_logged_values_and_every_snapshot_keeps_its_moment(int seed)
    {
        using CommandRig expected = new() { LogsWholeValues = true };
        (ReferenceCommands commands, Random random) = (new(seed), new(seed));
        List<(ShardSnapshot Scan, ContentDigest Read, UInt128 Digest)> snapshots = [];
        HashSet<KeyChangeKind> kinds = [];
        for (int step = 0; step < 400; step++)
        {
            string[] command = commands.Next("default");
            Assert.Equal(expected.Run(command), _rig.Run(command));
            AddKinds(_rig.LastMutation, kinds);
            if (random.Next(10) == 0)
                snapshots.Add((_rig.Store.BeginSnapshot(_rig.Version), new ContentDigest(), DigestOf(_rig.Store)));
            snapshots.RemoveAll(snapshot => random.Next(3) == 0 && IsFinished(snapshot));
            _rig.Store.Maintain(random.Next(200));
            if (step % 8 == 0)
                Assert.Equal(Dump(expected), Dump(_rig));
        }

        Assert.Superset(new HashSet<KeyChangeKind> { KeyChangeKind.MoveStringTo, KeyChangeKind.CopyFrom }, kinds);
        snapshots.ForEach(static snapshot => snapshot.Scan.Dispose());
        _rig.Run(["DEL", .. ReferenceCommands.Keys]);
        _rig.Store.Maintain(int.MaxValue);
        KeyspaceStatistics left = _rig.Store.Find("default")!.Statistics;
        Assert.Equal((0, 0, 0, 0, 0), (left.KeyBytes, left.ValueBytes, left.EntriesWithExpiry, left.LargeBytes, _rig.Store.Nodes.Bytes));
        _rig.Dispose();
        Assert.Equal((0, 0), (_rig.Pool.RentedBytes, _rig.Pool.Memory.UsedBytes));

        static bool IsFinished((ShardSnapshot Scan, ContentDigest Read, UInt128 Digest) snapshot)
        {
            if (snapshot.Scan.Next(snapshot.Read, 1000, 20_000))
                return false;
            Assert.Equal(snapshot.Digest, snapshot.Read.Value);
            snapshot.Scan.Dispose();
            return true;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_rename_allocates_and_logs_the_same_for_any_size(bool hasSnapshot)
    {
        string longer = new('k', 200);
        _rig.Run("SET", "a", new string('x', 1 << 20));
        _rig.Run("SET", "b", new string('y', 1 << 20));
        _rig.Run("RENAME", "b", "warm");
        using ShardSnapshot? snapshot = hasSnapshot ? _rig.Store.BeginSnapshot(_rig.Version) : null;
        long before = GC.GetAllocatedBytesForCurrentThread();

        _rig.Run("RENAME", "a", longer);
        _rig.Run("RENAME", longer, "warm");

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 100_000);
        Assert.InRange(_rig.LastMutation.Length, 1, 300);
        Assert.Equal("$1\r\nx\r\n", _rig.Run("GETRANGE", "warm", "-1", "-1"));
    }

    [Fact]
    public void A_renamed_string_expires()
    {
        _rig.Run("SET", "a", new string('x', 20_000), "PX", "10");
        _rig.Run("RENAME", "a", "b");
        ExpiredKeys expired = [];

        _rig.Store.FindExpired(_rig.NowMs + 10, int.MaxValue, expired);

        Assert.Equal(["b"], expired);
    }

    /// <summary>The bytes are golden.</summary>
    [Fact]
    public void Moves_of_strings_and_copies_keep_their_format()
    {
        _rig.Run("SET", "s", new string('a', 20_000));
        _rig.Run(["RPUSH", "l", .. Enumerable.Repeat("element", 2000)]);

        _rig.Run("GRID.BATCH", "MULTI", "0", "default", Encoded("RENAME s t"), "default", Encoded("COPY l m"));

        Assert.Equal("07000173" + "0A00017400" + "0B00016C" + "0800016D00", Convert.ToHexString(Mutation.Read(_rig.LastMutation).Changes));
    }

    [Fact]
    public void Copies_that_replace_each_other_reuse_their_memory()
    {
        _rig.Run(["RPUSH", "list", .. Enumerable.Repeat("ten-bytes!", 50_000)]);
        long one = _rig.Store.Nodes.Bytes;

        for (int i = 0; i < 20; i++)
            _rig.Run("COPY", "list", "copy", "REPLACE");

        Assert.InRange(_rig.Store.Nodes.Bytes, 2 * one, 4 * one);
    }

    [Fact]
    public void A_copy_counts_as_growth_even_if_the_call_deletes_it()
    {
        _rig.Run(["RPUSH", "list", .. Enumerable.Repeat("ten-bytes!", 2000)]);
        (long kept, long deleted) = (0, 0);
        _rig.Run(context =>
        {
            context.Call(context.Keyspace, CommandRig.Encode("COPY", "list", "copy"), context.Reply);
            kept = context.Transaction.GrowthOf("default").Bytes;
            context.Call(context.Keyspace, CommandRig.Encode("DEL", "copy"), context.Reply);
            deleted = context.Transaction.GrowthOf("default").Bytes;
        });

        Assert.InRange(kept, 20_000, 30_000);
        Assert.Equal(kept, deleted);
    }

    [Theory]
    [InlineData(true, 10)]
    [InlineData(true, 60)]
    [InlineData(false, 10)]
    [InlineData(false, 60)]
    public void A_copy_that_runs_out_of_memory_resumes(bool isReference, int length)
    {
        using CommandRig primary = new() { LogsWholeValues = !isReference };
        PagePool pool = new() { SlabsMost = 3 };
        ShardStore replica = new(pool);
        replica.GetOrCreate(0, "default");
        primary.Run(["ZADD", "set", .. Enumerable.Range(0, 20_000).SelectMany(i => new[] { $"{i % 97}", $"{i}".PadLeft(length, 'm') })]);
        Apply();
        Stack<ulong> held = new();
        while (Record.Exception(() => held.Push(pool.Rent(NodeSlots.PageLog2))) is null)
            continue;
        primary.Run("COPY", "set", "copy");
        int failures = 0;
        for (; Record.Exception(Apply) is { } failure; failures++)
        {
            Assert.IsType<OutOfMemoryException>(failure, exactMatch: false);
            for (int i = 0; i < 5; i++)
                pool.Return(held.Pop());
        }

        Assert.InRange(failures, 3, int.MaxValue);
        Assert.Equal(DigestOf(primary.Store), DigestOf(replica));
        replica.Dispose();
        Assert.Equal(0, replica.Nodes.Bytes);

        void Apply() => MutationApplier.Apply(replica, new SessionTable(), Mutation.Read(primary.LastMutation), primary.Version);
    }

    private static string Encoded(string command) => Encoding.Latin1.GetString(CommandRig.Encode(command.Split(' ')));

    private static void AddKinds(byte[] mutation, HashSet<KeyChangeKind> kinds)
    {
        for (SpanReader changes = new(mutation is [] ? [] : Mutation.Read(mutation).Changes); changes.Remaining > 0;)
            kinds.Add(KeyChange.Read(ref changes).Kind);
    }

    private static string[] Dump(CommandRig rig) =>
        [.. ReferenceCommands.Keys.Select(key => rig.Run("DUMP", key) + rig.Run("PEXPIRETIME", key))];

    private sealed class ExpiredKeys : List<string>, IExpiredSink
    {
        public bool OnExpired(Keyspace keyspace, ReadOnlySpan<byte> key, ulong version)
        {
            Add(Encoding.Latin1.GetString(key));
            return true;
        }
    }
}
