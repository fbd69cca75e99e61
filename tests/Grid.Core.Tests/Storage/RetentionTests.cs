using System.Text;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Commands;
using Grid.Formats.Mutations;
using Grid.Replication.Fetching;
using Grid.Storage;
using Grid.Storage.Retention;
using Xunit;

namespace Grid.Core.Tests.Storage;

public sealed class RetentionTests
{
    private const int HeapBytes = 32 << 20;

    private readonly PagePool _pool = new();
    private readonly RetainedMemory _retained = new(HeapBytes);
    private long _nowMs;

    public RetentionTests() => _pool.Memory.Retained = _retained;

    [Theory]
    [InlineData(1)]
    [InlineData(16)]
    [InlineData(256)]
    public void Any_number_of_shards_share_one_budget_and_return_it(int shards)
    {
        ShardStore[] stores = [.. Enumerable.Range(0, shards).Select(_ => new ShardStore(_pool))];
        Random random = new(shards);
        long peak = 0;
        for (ulong key = 0; key < 200_000; key++)
        {
            stores[random.Next(shards)].AbsentKeysOf(1).Watch("ks", "k"u8, key);
            peak = Math.Max(peak, _retained.WatchedKeys.Bytes);
        }

        // A dictionary more than doubles when it grows.
        Assert.InRange(peak, _retained.WatchedKeys.MaxBytes / 2, _retained.WatchedKeys.MaxBytes * 3 / 2);
        Array.ForEach(stores, static store => store.Dispose());
        Assert.Equal(0, _retained.WatchedKeys.Bytes);
    }

    [Fact]
    public void An_idle_shard_returns_what_it_has_borrowed_and_a_small_one_loses_nothing()
    {
        using ShardStore large = new(_pool), small = new(_pool);
        ulong version = small.AbsentKeysOf(1).Fetch("ks", "k"u8, 1);
        FetchMany(large.AbsentKeysOf(1));
        Pass(TimeSpan.FromSeconds(15), large, small);
        Assert.NotEqual(0ul, large.AbsentKeysOf(1).VersionOf("ks", "k"u8, 1));
        Pass(TimeSpan.FromSeconds(35), large, small);
        Assert.InRange(_retained.FetchedKeys.Bytes, 1, 1000);
        Assert.Equal(version, small.AbsentKeysOf(1).VersionOf("ks", "k"u8, 1));
    }

    [Fact]
    public void A_jump_of_the_clock_does_not_end_a_watch_but_a_new_epoch_frees_it()
    {
        using ShardStore store = new(_pool);
        ulong version = store.AbsentKeysOf(1).Watch("ks", "k"u8, 1);
        Pass(TimeSpan.FromSeconds(1), store);
        _nowMs += (long)TimeSpan.FromDays(30).TotalMilliseconds;
        Pass(TimeSpan.FromHours(23), store);
        Assert.Equal(version, store.AbsentKeysOf(1).VersionOf("ks", "k"u8, 1));
        store.AbsentKeysOf(2);
        Assert.Equal(0, _retained.WatchedKeys.Bytes);
    }

    [Fact]
    public void Abandoned_watches_waits_and_scans_end()
    {
        using CommandRig rig = new();
        rig.Store.Memory.Retained = _retained;
        rig.Run(["SADD", "set", .. Enumerable.Range(0, 2000).Select(static member => $"member:{member}")]);
        rig.Run("SSCAN", "set", "0");
        rig.Run("GRID.WATCH", "missing");
        rig.Run("GRID.TURN", "queue", "list", "1", "10", "0", "1");
        Assert.Equal(["watched_keys", "waiters", "scans"], KindsInUse());
        Pass(TimeSpan.FromHours(52), rig.Store);
        Assert.Empty(KindsInUse());
    }

    [Fact]
    public void A_call_on_many_keys_reuses_the_entries_of_the_previous_one_until_they_are_idle()
    {
        using CommandRig rig = new(_pool);
        byte[][] keys = Keys(300);
        OpenAll(rig, keys);
        Assert.Equal(["spare_entries"], KindsInUse());
        for (int call = 0; call < 5; call++)
        {
            Pass(TimeSpan.FromMilliseconds(EntryPool.IdleMs / 2), rig.Store);
            long before = GC.GetAllocatedBytesForCurrentThread();
            OpenAll(rig, keys);
            Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1000);
        }

        Pass(TimeSpan.FromMilliseconds(3 * EntryPool.IdleMs), rig.Store);
        Assert.Empty(KindsInUse());
    }

    [Fact]
    public void The_spare_entries_of_all_shards_stay_within_their_budget()
    {
        CommandRig[] rigs = [.. Enumerable.Range(0, 8).Select(_ => new CommandRig(_pool))];
        byte[][] keys = Keys(5000);
        foreach (CommandRig rig in rigs)
        {
            OpenAll(rig, keys);
            Pass(TimeSpan.FromSeconds(1), [.. rigs.Select(static other => other.Store)]);
            Assert.InRange(_retained.SpareEntries.Bytes, 1, _retained.SpareEntries.MaxBytes);
        }

        Array.ForEach(rigs, static rig => rig.Dispose());
        Assert.Empty(KindsInUse());
    }

    [Fact]
    public void The_budget_does_not_hide_that_a_call_has_seen_an_expiry()
    {
        using ShardStore store = new(_pool);
        AbsentKeys keys = store.AbsentKeysOf(1);
        keys.NoteExpired("ks", ulong.MaxValue, EntryVersion.Pack(1, 7));
        for (int generation = 0; generation < 3; generation++)
            FetchMany(keys);
        Assert.True(keys.WasSeenExpired("ks", "k"u8, ulong.MaxValue, EntryVersion.Pack(1, 7)));
        Assert.False(keys.WasSeenExpired("ks", "k"u8, ulong.MaxValue, EntryVersion.Pack(1, 8)));
    }

    [Fact]
    public void The_misses_of_a_backing_store_shrink_to_the_budget_and_end_with_their_term()
    {
        using ShardStore store = new(_pool);
        bool isOver = false;
        List<Fetch> started = [];
        FetchTable table = new(store, "ks", started.Add, () => isOver);
        for (ulong key = 0; key < 8000; key++)
            table.Demand("k"u8, key, nowMs: 0, out _);
        started.ForEach(fetch => table.End(fetch, keptMs: 60_000, nowMs: 0));
        Assert.All(started, fetch => Assert.True(table.IsAbsent(fetch.Key, fetch.Hash, nowMs: 1)));

        table.Prune(nowMs: 10_000);
        Assert.InRange(_retained.StoreMisses.Bytes, 1, _retained.StoreMisses.MaxBytes);
        isOver = true;
        store.Maintain(1);
        Assert.Empty(KindsInUse());
    }

    private static byte[][] Keys(int count) => [.. Enumerable.Range(0, count).Select(static i => Encoding.ASCII.GetBytes($"key{i}"))];

    private static void OpenAll(CommandRig rig, byte[][] keys)
    {
        Transaction transaction = rig.Begin();
        foreach (byte[] key in keys)
            transaction.Open(rig.Keyspace, key);
        transaction.End();
    }

    private static void FetchMany(AbsentKeys keys)
    {
        keys.BeginFetch();
        for (ulong key = 0; key < 50_000; key++)
            keys.Fetch("ks", "k"u8, key);
    }

    private IEnumerable<string> KindsInUse() => _retained.All.Where(static budget => budget.Bytes != 0).Select(static used => used.Kind);

    private void Pass(TimeSpan time, params ShardStore[] stores)
    {
        const int Ticks = 100;
        for (int tick = 0; tick < Ticks; tick++)
        {
            _nowMs += (long)time.TotalMilliseconds / Ticks;
            stores[0].Memory.UseClock.AdvanceTo(_nowMs);
            Array.ForEach(stores, static store => store.Maintain(1));
        }
    }
}
