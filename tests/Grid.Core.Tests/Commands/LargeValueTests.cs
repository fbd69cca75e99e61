using System.Buffers;
using System.Text;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Sessions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests the patches of strings, the moves of collections and staged loads.</summary>
public sealed class LargeValueTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Replies_and_data_equal_those_without_patches_and_every_snapshot_keeps_its_moment(int seed)
    {
        using CommandRig reference = new() { LogsWholeValues = true };
        (LargeValueCommands commands, Random random) = (new(seed, loads: false), new(seed));
        List<(ShardSnapshot Scan, ContentDigest Read, UInt128 Expected)> snapshots = [];
        for (int step = 0; step < 1500; step++)
        {
            string[] command = commands.Next("default");
            Assert.Equal(RunWithoutRenaming(reference, command), _rig.Run(command));
            if (random.Next(10) == 0)
                snapshots.Add((_rig.Store.BeginSnapshot(_rig.Version), new ContentDigest(), DigestOf(_rig.Store)));
            if (random.Next(30) == 0)
                Array.ForEach([reference, _rig], rig => rig.Clear(step % 2 == 0 ? "default" : LargeValueCommands.OtherKeyspace));
            snapshots.RemoveAll(snapshot => random.Next(4) == 0 && IsFinished(snapshot));
            _rig.Store.Maintain(random.Next(200));
            if (step % 50 == 0)
                Assert.Equal(Dump(reference), Dump(_rig));
        }

        _rig.Dispose();
        Assert.Equal((0, 0), (_rig.Pool.RentedBytes, _rig.Pool.Memory.UsedBytes));

        static bool IsFinished((ShardSnapshot Scan, ContentDigest Read, UInt128 Expected) snapshot)
        {
            if (snapshot.Scan.Next(snapshot.Read, 1000, 3000))
                return false;
            Assert.Equal(snapshot.Expected, snapshot.Read.Value);
            snapshot.Scan.Dispose();
            return true;
        }
    }

    [Fact]
    public void A_snapshot_keeps_a_collection_that_moves_to_a_keyspace_which_is_then_cleared()
    {
        Run(["RPUSH", "list", .. Enumerable.Repeat("element", 2000)]);
        (UInt128 expected, ContentDigest read) = (DigestOf(_rig.Store), new());
        using ShardSnapshot snapshot = _rig.Store.BeginSnapshot(_rig.Version);
        Run("GRID.MOVE", "list", "other");
        _rig.Clear("other");
        _rig.Store.Maintain(int.MaxValue);
        _rig.Store.Maintain(int.MaxValue);
        Run(["RPUSH", "reuses", .. Enumerable.Repeat("its nodes", 2000)]);
        snapshot.Next(read, int.MaxValue, int.MaxValue);
        Assert.Equal(expected, read.Value);
    }

    [Theory]
    [InlineData("SETBIT text 4000000 1")]
    [InlineData("SETBIT text 80000000 1")]
    [InlineData("SETRANGE text 77 abc")]
    [InlineData("APPEND text abc")]
    [InlineData("BITFIELD text SET u8 0 1 INCRBY i5 7000000 1")]
    [InlineData("RENAME list new")]
    [InlineData("RENAMENX list new")]
    [InlineData("GRID.MOVE list other")]
    public void The_log_has_only_the_change(string command)
    {
        Run("SET", "text", new string('x', 1 << 20));
        Run(["RPUSH", "list", .. Enumerable.Repeat(new string('x', 900), 1300)]);
        Run(command.Split(' '));
        Assert.InRange(_rig.LastMutation.Length, 1, 170);
    }

    [Fact]
    public void Reading_and_appending_do_not_copy_a_large_string()
    {
        Run("SETRANGE", "text", $"{8 << 20}", "x");
        Run("APPEND", "text", "grows");
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int i = 0; i < 100; i++)
        {
            Run("APPEND", "text", "more");
            Assert.Equal(("0", "ore"), (Run("SETBIT", "text", $"{i}", "1"), Run("GETRANGE", "text", "-3", "-1")));
        }

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 2 << 20);
    }

    [Fact]
    public async Task A_concurrent_reader_never_sees_half_of_a_patch()
    {
        Run("SET", "text", new string('\0', 40_000));
        Keyspace keyspace = _rig.Store.Find("default")!;
        Task reading = Task.Run(() =>
        {
            ArrayBufferWriter<byte> value = new();
            for (int i = 0; i < 5000; value.ResetWrittenCount())
            {
                if (keyspace.TryReadShared("text"u8, KeyHash.Compute("text"u8), 0, value, out _, out _) != SharedReadStatus.Found)
                    continue;
                Assert.Equal(value.WrittenSpan[0], value.WrittenSpan[39_999]);
                i++;
            }
        }, TestContext.Current.CancellationToken);
        for (int i = 0; !reading.IsCompleted; i++)
            Run("BITFIELD", "text", "SET", "u8", "0", $"{i % 256}", "SET", "u8", "#39999", $"{i % 256}");
        await reading;
    }

    [Theory]
    [InlineData("ZUNIONSTORE copy 1 set")]
    [InlineData("ZREMRANGEBYRANK set 0 2500")]
    public void The_limit_on_a_call_counts_what_is_logged(string command)
    {
        Run(["ZADD", "set", .. Enumerable.Range(0, 5000).SelectMany(static i => new[] { $"{i * 7919 % 5003}", $"user:{i}" })]);
        long counted = 0;
        _rig.Run(context =>
        {
            context.Call(context.Keyspace, CommandRig.Encode(command.Split(' ')), context.Reply);
            counted = context.Transaction.WrittenBytes;
        });
        Assert.InRange(counted, _rig.LastMutation.Length, 1.3 * _rig.LastMutation.Length);
    }

    [Fact]
    public void A_snapshot_has_an_entry_once_after_writes_to_it_ran_out_of_memory()
    {
        using CommandRig rig = new(new PagePool { SlabsMost = 1 });
        rig.Run("SET", "text", new string('x', 2000));
        (UInt128 expected, ContentDigest read) = (DigestOf(rig.Store), new());
        using ShardSnapshot snapshot = rig.Store.BeginSnapshot(rig.Version);
        for (int i = 0; i < 2; i++)
            Assert.ThrowsAny<OutOfMemoryException>(() => rig.Run("SETRANGE", "text", "15000", "x"));
        snapshot.Next(read, int.MaxValue, int.MaxValue);
        Assert.Equal((1, expected), (read.Entries, read.Value));
    }

    [Fact]
    public void Patches_and_moves_keep_their_format()
    {
        Run("SET", "s", new string('a', 1026));
        Run("RPUSH", "l", "a");
        Run("GRID.BATCH", "MULTI", "0", "default", Encoded("APPEND s b"), "default", Encoded("RENAME l m"), "default", Encoded("RPUSH m b"));
        Assert.Equal(
            "0700016C" + "0800016D00" + "060001730006" + "800803616162" + "0400016D0005" + "0101000162",
            Convert.ToHexString(Mutation.Read(_rig.LastMutation).Changes));

        static string Encoded(string command) => Encoding.Latin1.GetString(CommandRig.Encode(command.Split(' ')));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_move_that_runs_out_of_memory_resumes_or_is_freed_with_its_copy(bool resumes)
    {
        PagePool pool = new() { SlabsMost = 2 };
        ShardStore replica = new(pool);
        replica.GetOrCreate(0, "default");
        replica.GetOrCreate(1, "other");
        Run(["RPUSH", "list", .. Enumerable.Repeat("element", 2000)]);
        Apply();
        Stack<ulong> held = new();
        while (pool.HasFree(PagePool.SmallestPageLog2))
            held.Push(pool.Rent(PagePool.SmallestPageLog2));
        Run("GRID.MOVE", "list", "other");
        Assert.ThrowsAny<OutOfMemoryException>(Apply);
        while (held.TryPop(out ulong page))
            pool.Return(page);
        if (resumes)
        {
            Apply();
            Assert.Equal(DigestOf(_rig.Store), DigestOf(replica));
        }

        replica.Dispose();
        Assert.Equal(0, replica.Nodes.Bytes);

        void Apply() => MutationApplier.Apply(replica, new SessionTable(), Mutation.Read(_rig.LastMutation), _rig.Version);
    }

    [Fact]
    public void A_loaded_collection_appears_at_once_whatever_other_clients_do()
    {
        (string[] pieces, string[] others) = (LargeValueCommands.ListPieces("k", 1500), LargeValueCommands.ListPieces("k", 1100, load: 7));
        Run("RPUSH", "k", "old", "older");
        Assert.All([pieces[0], pieces[0], others[0], pieces[1], others[1], pieces[1]], piece => Assert.Equal("OK", Run("GRID.LOAD", "k", piece)));
        Assert.Equal(("old", "[older]"), (Run("LPOP", "k"), Run("LRANGE", "k", "0", "-1")));
        Assert.Equal((1, "default"), (_rig.Store.Entries, _rig.Store.Keyspaces.Single().Name));

        Assert.Equal(("OK", "1500", "-1"), (Run("GRID.LOAD", "k", pieces[2]), Run("LLEN", "k"), Run("PTTL", "k")));
        Assert.Equal(("0", "OK", "1499"), (Run("LPOP", "k"), Run("GRID.LOAD", "k", pieces[2]), Run("LLEN", "k")));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_abandoned_load_is_freed_and_leaves_the_old_value(bool isUnloaded)
    {
        string[] pieces = LargeValueCommands.ListPieces("k", 1000, load: 7);
        Run(["RPUSH", "k", .. Enumerable.Repeat("old", PieceBuilder.MaxItems)]);
        Run("GRID.LOAD", "k", pieces[0]);
        if (isUnloaded)
            Run("GRID.UNLOAD", "k", "7");
        else
            _rig.NowMs += Grid.Commands.Transactions.Transaction.StagedLifetimeMs;
        Assert.Contains("was interrupted", Run("GRID.LOAD", "k", pieces[1]), StringComparison.Ordinal);
        Assert.Equal(("512", 0), (Run("LLEN", "k"), _rig.Store.Staging!.Entries));
    }

    internal static UInt128 DigestOf(ShardStore store)
    {
        using ShardSnapshot snapshot = store.BeginSnapshot(store.LastVersion);
        ContentDigest digest = new();
        snapshot.Next(digest, int.MaxValue, int.MaxValue);
        return digest.Value;
    }

    /// <summary>Runs a command, but copies and deletes a value that <c>RENAME</c> would move.</summary>
    private static string RunWithoutRenaming(CommandRig rig, string[] command)
    {
        if (command is not ["RENAME", string from, string to] || from == to || rig.Run("COPY", from, to, "REPLACE") != ":1\r\n")
            return rig.Run(command);
        rig.Run("DEL", from);
        return "+OK\r\n";
    }

    private static List<string> Dump(CommandRig rig)
    {
        List<string> values = [];
        foreach (string keyspace in (string[])[LargeValueCommands.OtherKeyspace, "default"])
        {
            rig.Keyspace = keyspace;
            foreach (string key in (string[])["s0", "s1", "s2", "l0", "l1", "l2", "l3"])
                values.AddRange(rig.Run("DUMP", key), rig.Run("PEXPIRETIME", key));
        }

        return values;
    }

    private string Run(params string[] arguments) => Reply.Parse(_rig.Run(arguments)).ToPlainText();
}
