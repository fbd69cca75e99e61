using CsCheck;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Sessions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the limits of keyspaces and silos: rejected writes and evictions.</summary>
public sealed class PrimaryLimitTests
{
    private const int EntriesMax = 30;
    private const int BytesMax = 4096;
    private const string Cache = "cache";
    private const string Sized = "sized";
    private const string Data = "data";

    private static readonly PrimaryOptions Options = new()
    {
        Replicas = 0,
        Keyspaces = new Dictionary<string, KeyspaceBounds>
        {
            [Cache] = new() { EntriesMax = EntriesMax, Eviction = EvictionPolicy.LeastRecentlyUsed },
            [Sized] = new() { BytesMax = BytesMax, Eviction = EvictionPolicy.LeastFrequentlyUsed },
            [Data] = new() { EntriesMax = EntriesMax },
        },
    };

    /// <summary>
    /// Evictions are ordinary mutations. A replica or a disk recovery that replays the log gets the same copy without making decisions.
    /// </summary>
    [Fact]
    public void After_any_history_keyspaces_are_within_their_bounds_and_the_log_makes_the_same_copy() => Gen.UInt.Sample(
        seed =>
        {
            Random random = new((int)seed);
            PrimaryRig rig = new(Options);
            for (int i = 0; i < 1500; i++)
            {
                string keyspace = ((string[])[Cache, Sized, Data])[random.Next(3)];
                Op operation = random.Next(10) switch
                {
                    < 6 => Op.Set($"k{random.Next(100)}", new string('v', random.Next(600))),
                    6 => Op.Delete($"k{random.Next(100)}"),
                    7 => Op.Add($"c{random.Next(20)}", 1),
                    8 when random.Next(20) == 0 => Op.Clear(),
                    _ => Op.Get($"k{random.Next(100)}"),
                };
                Result result = rig.Do(operation with { Keyspace = keyspace }).Done.Only;
                Assert.True(result.Status != OperationStatus.Overloaded || keyspace == Data, $"{operation} on {keyspace} is refused: {result.Value}");
                Assert.All(rig.Copy.Store.Keyspaces, static there => Assert.True(there.Name == Sized ? there.EntryBytes <= BytesMax : there.Entries <= EntriesMax));
                if (operation.Kind == OperationKind.Set && result.Status == OperationStatus.Ok)
                    Assert.Equal(operation.Value, rig.Do(Op.Get(operation.Key) with { Keyspace = keyspace }).Done.Only.Value);
            }

            AssertLogMakes(rig.Copy);
        },
        iter: 20,
        threads: 1);

    /// <summary>
    /// The silo has no limit, or one above the memory that its process can get. Each write fails atomically, and the term continues.
    /// </summary>
    [Fact]
    public void A_write_for_which_there_is_no_memory_is_refused_and_in_no_copy()
    {
        const int RefusalsOfEach = 10;
        ShardCopy copy = new(0, new CopyName("a", Guid.NewGuid()), new PagePool { SlabsMost = 3 }) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 }, copy);
        Random random = new(1);
        int[] refused = new int[3];
        for (int i = 0; refused.Min() < RefusalsOfEach; i++)
        {
            // Clear the state that would reject the next writes without trying them.
            copy.Store.Memory.NoteRoom();
            int kind = random.Next(refused.Length);
            Result result = In(rig, Data, kind switch
            {
                0 => Op.Expire($"{random.Next(i)}", 1_000_000),
                1 => Op.Add($"counter {i}", 1),
                _ => Op.Set($"{i}", new string('v', random.Next(900))),
            });
            Assert.Null(rig.SteppedDown);
            if (result.Status != OperationStatus.Overloaded)
                continue;
            Assert.Contains("silo a has no memory left", result.Value, StringComparison.Ordinal);
            refused[kind]++;

            // The next mutation gets the same version, so later reads must not treat that version as old.
            Assert.True(copy.Store.LastVersion <= EntryVersion.Pack(rig.Core.Epoch, copy.Log.EndOffset));
        }

        AssertLogMakes(copy);
    }

    /// <summary>A running snapshot retains deleted and expired entries.</summary>
    [Fact]
    public void A_delete_for_which_there_is_no_memory_is_refused_and_in_no_copy()
    {
        const int TimeToLiveMs = 100;
        const int PageSizes = PagePool.LargestPageLog2 - PagePool.SmallestPageLog2 + 1;
        PagePool pool = new() { SlabsMost = PageSizes };
        ShardCopy copy = new(0, new CopyName("a", Guid.NewGuid()), pool) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 }, copy);
        Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Set("k")).Status);
        Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Set("old") with { TimeToLiveMs = TimeToLiveMs }).Status);
        using (copy.Store.BeginSnapshot(copy.Store.LastVersion))
        {
            List<ulong> taken = [];
            for (int size = 0; size < PageSizes; size++)
                TakeAll(pool, PagePool.SmallestPageLog2 + size, taken);
            Result refused = In(rig, Data, Op.Delete("k"));
            Assert.Equal(OperationStatus.Overloaded, refused.Status);
            Assert.Contains("silo a has no memory left", refused.Value, StringComparison.Ordinal);
            Assert.Equal("v", In(rig, Data, Op.Get("k")).Value);

            // No client sees the entry as absent before all copies have the delete.
            rig.Wait(2 * TimeToLiveMs);
            Assert.Equal(OperationStatus.Overloaded, In(rig, Data, Op.Get("old")).Status);
            Assert.Null(rig.SteppedDown);
            taken.ForEach(pool.Return);
            Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Delete("k")).Status);
            Assert.Equal(OperationStatus.NotFound, In(rig, Data, Op.Get("old")).Status);
        }

        AssertLogMakes(copy);
    }

    [Fact]
    public void Without_eviction_new_entries_are_rejected_and_other_operations_continue()
    {
        PrimaryRig rig = new(Options);
        for (int i = 0; i < EntriesMax; i++)
            Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Set($"{i}")).Status);
        long end = rig.Core.LogEnd;
        Result refused = In(rig, Data, Op.Set("more"));
        Assert.Equal(OperationStatus.Overloaded, refused.Status);
        Assert.Contains("Grid:Keyspaces:data", refused.Value, StringComparison.Ordinal);
        Assert.Equal(end, rig.Core.LogEnd);
        Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Set("1", "another, and longer")).Status);
        Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Delete("2")).Status);
        Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Set("more")).Status);
        Assert.Equal(OperationStatus.Overloaded, In(rig, Sized, Op.Set("too large for any shard", new string('v', 2 * BytesMax))).Status);
    }

    [Fact]
    public void Used_entries_are_kept_and_lowered_limits_take_effect()
    {
        PrimaryRig rig = new(Options);
        In(rig, Cache, Op.Set("used"));
        for (int i = 0; i < 20 * EntriesMax; i++)
        {
            In(rig, Cache, Op.Set($"{i}"));
            Assert.Equal("v", In(rig, Cache, Op.Get("used")).Value);
        }

        rig.Core.Reconfigure(Options with { Keyspaces = new Dictionary<string, KeyspaceBounds> { [Cache] = new() { EntriesMax = 3, Eviction = EvictionPolicy.LeastRecentlyUsed } } }, rig.Now);
        rig.Wait(50 * EntriesMax);
        Assert.Equal(3, rig.Copy.Store.Find(Cache)!.Entries);
        Assert.Equal("v", In(rig, Cache, Op.Get("used")).Value);
        for (int i = 0; i < 2 * EntriesMax; i++)
            Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Set($"{i}")).Status);
    }

    [Fact]
    public void A_full_silo_evicts_from_caches_and_then_rejects_writes_that_need_memory()
    {
        PrimaryRig rig = new(Options);
        for (int i = 0; i < EntriesMax; i++)
            In(rig, Cache, Op.Set($"{i}"));
        In(rig, "free", Op.Set("there", "123"));
        rig.Copy.Store.Memory.BytesMax = 1;
        for (int i = 0; i < EntriesMax; i++)
            Assert.Equal(OperationStatus.Ok, In(rig, "free", Op.Set($"{i}")).Status);
        Assert.Equal(0, rig.Copy.Store.Find(Cache)!.Entries);
        Result refused = In(rig, "free", Op.Set("more"));
        Assert.Equal(OperationStatus.Overloaded, refused.Status);
        Assert.Contains("silo a has reached its memory limit (Grid:MemoryMax) or is out of memory", refused.Value, StringComparison.Ordinal);
        Assert.Equal(OperationStatus.Ok, In(rig, "free", Op.Set("there", "456")).Status);
        Assert.Equal(OperationStatus.Ok, In(rig, "free", Op.Delete("there")).Status);
        rig.Copy.Store.Memory.BytesMax = 0;
        Assert.Equal(OperationStatus.Ok, In(rig, "free", Op.Set("more")).Status);
    }

    [Theory]
    [InlineData(Cache, 5 << 20, OperationStatus.Overloaded)]
    [InlineData(Cache, 3 << 20, OperationStatus.Overloaded)]
    [InlineData(Data, 3 << 20, OperationStatus.Overloaded)]
    [InlineData(Data, 1 << 20, OperationStatus.Ok)]
    public void A_large_value_is_rejected_without_evictions_if_it_cannot_fit(string keyspace, int bytes, OperationStatus expected)
    {
        PrimaryRig rig = new(Options);
        In(rig, keyspace, Op.Set("small"));
        rig.Copy.Store.Memory.BytesMax = 4 << 20;
        rig.Copy.Store.Memory.Take(2 << 20);

        Assert.Equal(expected, In(rig, keyspace, Op.Set("large", new string('v', bytes))).Status);
        Assert.Equal(expected == OperationStatus.Ok ? 2 : 1, rig.Copy.Store.Find(keyspace)!.Entries);
    }

    [Fact]
    public void A_large_value_is_accepted_if_evictions_can_free_enough_memory()
    {
        PrimaryRig rig = new(Options with { BacklogBytesMax = 64 << 10 });
        for (int i = 0; i < 20; i++)
            In(rig, Cache, Op.Set($"{i}", new string('v', 100_000)));
        rig.Wait(50);
        rig.Copy.Store.Memory.BytesMax = 4 << 20;

        Assert.Equal(OperationStatus.Ok, In(rig, Data, Op.Set("large", new string('v', 3 << 20))).Status);
        rig.Wait(500);
        Assert.InRange(rig.Copy.Store.Find(Cache)!.EntryBytes, 0, 1 << 20);
    }

    [Fact]
    public void A_larger_keyspace_without_evictable_entries_does_not_spare_the_others()
    {
        const string Lasting = "lasting";
        PrimaryRig rig = new(new PrimaryOptions
        {
            Replicas = 0,
            Keyspaces = new Dictionary<string, KeyspaceBounds>
            {
                [Lasting] = new() { Eviction = EvictionPolicy.SoonestToExpire },
                [Cache] = new() { Eviction = EvictionPolicy.LeastRecentlyUsed },
            },
        });
        for (int i = 0; i < EntriesMax; i++)
        {
            In(rig, Lasting, Op.Set($"{i}", new string('v', 1000)));
            In(rig, Cache, Op.Set($"{i}"));
        }

        rig.Copy.Store.Memory.BytesMax = 1;
        for (int i = 0; i < EntriesMax; i++)
            Assert.Equal(OperationStatus.Ok, In(rig, "free", Op.Set($"{i}")).Status);
        Assert.Equal(EntriesMax, rig.Copy.Store.Find(Lasting)!.Entries);
        Assert.Equal(0, rig.Copy.Store.Find(Cache)!.Entries);
    }

    [Fact]
    public void The_keyspace_time_to_live_applies_only_to_writes_without_one()
    {
        const int TimeToLiveMs = 1000;
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        In(rig, Cache, Op.Set("before"));
        rig.Core.Reconfigure(new PrimaryOptions { Replicas = 0, Keyspaces = new Dictionary<string, KeyspaceBounds> { [Cache] = new() { TimeToLiveMs = TimeToLiveMs } } }, rig.Now);
        long end = rig.Now.UnixMs + TimeToLiveMs;
        Assert.Equal(end, ExpiryAfter(Op.Set("set")));
        Assert.Equal(end, ExpiryAfter(Op.Add("counter", 1)));
        Assert.Equal(end, ExpiryAfter(Op.Set("new") with { Flags = OperationFlags.KeepExpiry }));
        Assert.Equal(end + 1, ExpiryAfter(Op.Set("own") with { TimeToLiveMs = TimeToLiveMs + 1 }));
        Assert.Equal(0, ExpiryAfter(Op.Set("before", "kept") with { Flags = OperationFlags.KeepExpiry }));
        Assert.Equal(0, ExpiryAfter(Op.Expire("set", 0)));
        Assert.Equal(0, ExpiryAfter(Op.Add("set elsewhere", 1) with { Keyspace = Data }));

        long ExpiryAfter(Op operation)
        {
            string keyspace = operation.Keyspace == Data ? Data : Cache;
            Result done = In(rig, keyspace, operation);
            Assert.Equal(OperationStatus.Ok, done.Status);
            Assert.Equal(done.ExpiryUnixMs, In(rig, keyspace, Op.Get(operation.Key)).ExpiryUnixMs);
            return done.ExpiryUnixMs;
        }
    }

    /// <summary>Idle entries are removed never early and at most slightly late, and the removal replicates through the log.</summary>
    [Fact]
    public void Idle_entries_are_removed_and_a_new_primary_restarts_the_idle_time()
    {
        const int IdleMs = 10_000;
        PrimaryOptions options = new() { Replicas = 0, Keyspaces = new Dictionary<string, KeyspaceBounds> { [Cache] = new() { IdleMs = IdleMs } } };
        PrimaryRig rig = new(options);
        for (int i = 0; i < 100; i++)
            In(rig, Cache, Op.Set($"{i}") with { TimeToLiveMs = i % 2 * 100 * IdleMs });
        In(rig, Cache, Op.Set("read"));
        In(rig, "others", Op.Set("stays"));
        Keyspace there = rig.Copy.Store.Find(Cache)!;
        for (int waited = 0; waited < 2 * IdleMs; waited += IdleMs / 4)
        {
            Assert.Equal("v", In(rig, Cache, Op.Get("read")).Value);
            Assert.True(waited >= IdleMs || there.Entries == 101, $"{there.Entries} are left after {waited} ms");
            rig.Wait(IdleMs / 4);
        }

        Assert.Equal(1, there.Entries);
        Assert.Equal(1, rig.Copy.Store.Find("others")!.Entries);
        rig.Wait(IdleMs / 2);
        PrimaryRig next = new(options, rig.Copy, rig.Core.Record.WithPrimary(rig.Copy.Name, 2, [], Guid.NewGuid()));
        next.Wait(IdleMs - 100);
        Assert.Equal("v", In(next, Cache, Op.Get("read")).Value);
        next.Wait(2 * IdleMs);
        Assert.Equal(0, there.Entries);
    }

    /// <summary>A replica must apply every mutation, so the primary honors the memory state that an in-sync replica reports.</summary>
    [Fact]
    public void A_full_silo_of_an_in_sync_replica_counts_like_the_primarys_own()
    {
        PrimaryRig rig = new PrimaryRig(new PrimaryOptions { Replicas = 1 }).With("b");
        Announce(MemoryPressure.Full);
        Ticket refused = rig.Do(Op.Set("k"));
        rig.Acknowledge("b");
        Assert.Equal(OperationStatus.Overloaded, refused.Done.Only.Status);
        Assert.Contains("silo b has reached its memory limit", refused.Done.Only.Value, StringComparison.Ordinal);
        Announce(MemoryPressure.None);
        Ticket taken = rig.Do(Op.Set("k"));
        rig.Acknowledge("b");
        Assert.Equal(OperationStatus.Ok, taken.Done.Only.Status);

        void Announce(MemoryPressure memory) => rig.Core.OnAcknowledged(
            new Acknowledgement(0, rig.CopyOn("b"), rig.Core.Epoch, rig.Request("b").Attach, rig.Copy.Log.EndOffset, 0, 0) { Memory = memory }, rig.Now);
    }

    private static void TakeAll(PagePool pool, int pageLog2, List<ulong> taken)
    {
        try
        {
            while (true)
                taken.Add(pool.Rent(pageLog2));
        }
        catch (InsufficientMemoryException)
        {
            // The pool is exhausted.
        }
    }

    private static Result In(PrimaryRig rig, string keyspace, Op operation) => rig.Do(operation with { Keyspace = keyspace }).Done.Only;

    /// <summary>Asserts that replaying the log produces the same data.</summary>
    internal static void AssertLogMakes(ShardCopy copy)
    {
        Assert.Equal(1, copy.Log.FirstOffset);
        using ShardStore replayed = new(new PagePool());
        SessionTable sessions = new();
        for (long offset = 1; offset <= copy.Log.EndOffset;)
        {
            LogSlice slice = copy.Log.Read(offset, int.MaxValue);
            MutationApplier.Apply(replayed, sessions, slice);
            offset += slice.Count;
        }

        Assert.Equal(DigestOf(copy.Store), DigestOf(replayed));
    }

    private static (long Entries, UInt128 Value) DigestOf(ShardStore store)
    {
        ContentDigest digest = new();
        using ShardSnapshot snapshot = store.BeginSnapshot(store.LastVersion);
        while (snapshot.Next(digest, 1000, 1 << 20))
        {
        }

        return (digest.Entries, digest.Value);
    }
}
