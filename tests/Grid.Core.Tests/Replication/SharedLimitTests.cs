using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that limits and eviction work as in one store, however the data are spread over shards and silos.</summary>
public sealed class SharedLimitTests
{
    private const int Shards = 6;
    private const string Full = "the keyspace has reached its limit";

    public static MatrixTheoryData<int, EvictionPolicy> SilosAndPolicies =>
        new([1, 3], [EvictionPolicy.LeastRecentlyUsed, EvictionPolicy.LeastFrequentlyUsed, EvictionPolicy.SoonestToExpire]);

    /// <summary>Concurrent clients with a seeded skew, and with the messages between silos in any order.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Without_eviction_writes_are_rejected_only_at_the_full_limit_and_exceed_it_by_one_for_each_other_silo(int silos)
    {
        for (int seed = 0; seed < 24; seed++)
        {
            Random random = new(seed);
            int limit = 1 + random.Next(random.Next(2) == 0 ? 5 : 300), busy = 1 + random.Next(Shards);
            LimitCluster cluster = Start(silos, new KeyspaceBounds { EntriesMax = limit }, seed);
            List<Ticket> tickets = [];
            for (int i = 0; i < (2 * limit) + 10; i++)
            {
                tickets.Add(cluster.Send(random.Next(busy), client: (ulong)random.Next(1, 4), Op.Set($"{i}")));
                for (int steps = random.Next(1 + (seed % 8)); steps > 0; steps--)
                    cluster.Step();
                Assert.True(cluster.UsageOf("ks").Entries >= limit || tickets.TrueForAll(IsNotRefused), $"seed {seed}");
            }

            tickets.ForEach(ticket => cluster.Await(ticket));
            Assert.InRange(cluster.UsageOf("ks").Entries, limit, limit + silos - 1);
            Assert.Equal(cluster.UsageOf("ks").Entries, tickets.Count(IsNotRefused));
        }

        static bool IsNotRefused(Ticket ticket) => ticket.IsWaiting || ticket.Done.Only.Status == OperationStatus.Ok;
    }

    [Fact]
    public void One_value_can_fill_the_limit_and_a_delete_on_another_silo_frees_capacity_at_once()
    {
        LimitCluster cluster = Start(silos: 3, new KeyspaceBounds { BytesMax = 100_000 });
        cluster.Set(0, "first", new string('v', 90_000));
        cluster.Settle();
        Assert.Contains(Full, cluster.Do(1, Op.Set("second", new string('v', 90_000))).Value, StringComparison.Ordinal);
        cluster.Do(0, Op.Delete("first"));
        cluster.Set(1, "second", new string('v', 90_000));
    }

    [Theory]
    [MemberData(nameof(SilosAndPolicies))]
    public void Cold_entries_of_all_shards_are_evicted_for_the_hot_entries_of_one(int silos, EvictionPolicy policy)
    {
        const int Limit = 1200, Hot = 600;
        LimitCluster cluster = Start(silos, new KeyspaceBounds { EntriesMax = Limit, Eviction = policy });
        for (int i = 0; i < Limit; i++)
            Assert.Equal(OperationStatus.Ok, cluster.Do(1 + (i % (Shards - 1)), Op.Set($"cold {i}") with { TimeToLiveMs = 100_000 }).Status);
        for (int i = 0; i < 20; i++)
            cluster.Settle();
        for (int i = 0; i < Hot; i++)
        {
            Assert.Equal(OperationStatus.Ok, cluster.Do(0, Op.Set($"hot {i}") with { TimeToLiveMs = 1_000_000 }).Status);
            cluster.Do(0, Op.Get($"hot {i}"));
            Assert.InRange(cluster.UsageOf("ks").Entries, 0, Limit + (Limit / 32) + silos);
        }

        cluster.Settle();
        Assert.Equal(Hot, cluster.Shards[0].Copy.Store.Find("ks")!.Entries);
        Assert.InRange(cluster.UsageOf("ks").Entries, Limit - (Limit / 32), Limit);
        Array.ForEach(cluster.Shards, static shard => PrimaryLimitTests.AssertLogMakes(shard.Copy));
    }

    [Theory]
    [MemberData(nameof(SilosAndPolicies))]
    public void Under_an_even_load_writes_rarely_wait(int silos, EvictionPolicy policy)
    {
        const int Limit = 3000, Writes = 4 * Limit;
        LimitCluster cluster = Start(silos, new KeyspaceBounds { EntriesMax = Limit, Eviction = policy, TimeToLiveMs = 3_600_000 });
        Random random = new(1);
        int waitsWhileFilling = 0;
        for (int i = 0; i < Limit + Writes; i++)
        {
            cluster.Set(random.Next(Shards), $"{i}");
            cluster.Step();
            if (i % 100 == 0)
                cluster.PassTime();
            if (i == Limit)
                waitsWhileFilling = cluster.Waits;
        }

        Assert.InRange(cluster.Waits - waitsWhileFilling, 0, Writes / 100);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_limit_below_the_number_of_shards_keeps_the_entry_in_use(int silos)
    {
        LimitCluster cluster = Start(silos, new KeyspaceBounds { EntriesMax = 4, Eviction = EvictionPolicy.LeastRecentlyUsed });
        cluster.Set(0, "used");
        for (int i = 0; i < 100; i++)
        {
            cluster.Set(i % Shards, $"{i}");
            Assert.Equal("v", cluster.Do(0, Op.Get("used")).Value);
            cluster.Settle();
            Assert.InRange(cluster.UsageOf("ks").Entries, Math.Min(i + 2, 3), 4);
        }
    }

    [Theory]
    [InlineData(EvictionPolicy.LeastRecentlyUsed)]
    [InlineData(EvictionPolicy.LeastFrequentlyUsed)]
    [InlineData(EvictionPolicy.None)]
    public void A_collection_grows_at_the_expense_of_cold_entries_in_other_shards_and_keyspaces(EvictionPolicy policy)
    {
        // Each shard's log grows by a block or two between ticks.
        const int LimitBytes = 8 << 20, MaxBytes = LimitBytes + (Shards * PagePool.BlockBytes), Fields = 3000;
        string value = new('v', 1000);
        LimitCluster cluster = new(silos: 1, Shards, new()
        {
            ["cold"] = new() { Eviction = EvictionPolicy.LeastRecentlyUsed },
            ["ks"] = new() { Eviction = policy },
        });
        MemoryBudget memory = cluster.Silos[0].Pages.Memory;
        memory.BytesMax = LimitBytes;
        for (int i = 0; i < 8000 + Fields; i++)
        {
            if (i < 8000)
                cluster.Set(1 + (i % (Shards - 1)), $"{i}", value, "cold");
            else
                Assert.Equal(":1\r\n", cluster.Do(0, PrimaryCommandTests.Write("HSET", "hot", $"{i}", value)).Value);
            if (i % 200 == 0)
                cluster.PassTime();
            Assert.InRange(memory.UsedBytes, 0, MaxBytes);
        }

        Assert.Equal($":{Fields}\r\n", cluster.Do(0, PrimaryCommandTests.Write("HLEN", "hot")).Value);
        Assert.InRange(memory.UsedBytes, LimitBytes / 16 * 15, MaxBytes);
    }

    /// <summary>Silo b has a replica of shard 0 and the primary of shard 1. Shard 2 is colder, but evicting there would not help.</summary>
    [Fact]
    public void Primaries_elsewhere_evict_for_a_full_silo_that_has_their_replicas()
    {
        LimitCluster cluster = new(silos: 3, shards: 3, new() { ["cache"] = new() { Eviction = EvictionPolicy.LeastRecentlyUsed } });
        foreach (int shard in (int[])[2, 0])
        {
            for (int i = 0; i < 1000; i++)
                cluster.Set(shard, $"{i}", new string('v', 1000), "cache");
            cluster.Settle();
        }

        PrimaryRig replicated = cluster.Shards[0];
        replicated.Core.Reconfigure(replicated.Options with { Replicas = 1 }, replicated.Now);
        replicated.With("b");
        cluster.Settle();
        MemoryBudget memory = cluster.Silos[1].Pages.Memory;
        Keyspace cache = replicated.Copy.Store.Find("cache")!;
        long onReplica = cache.EntryBytes;
        memory.BytesMax = 16 << 20;
        memory.Take(memory.BytesMax - memory.UsedBytes);

        Ticket write = cluster.Send(1, client: 7, Op.Set("key"));
        while (cache.EntryBytes == onReplica)
            Assert.True(write.IsWaiting && cluster.Step());
        memory.Take(cache.EntryBytes - onReplica);

        Assert.Equal(OperationStatus.Ok, cluster.Await(write).Only.Status);
        Assert.Equal(1000, cluster.Shards[2].Copy.Store.Find("cache")!.Entries);
    }

    [Fact]
    public void A_waiting_write_keeps_its_order_and_delays_no_other_client()
    {
        LimitCluster cluster = Start(silos: 3, new KeyspaceBounds { EntriesMax = 100 });
        Ticket first = cluster.Send(0, client: 1, Op.Add("n", 1) with { Keyspace = "free" }, Op.Set("k", "first"), Op.Get("k"));
        Ticket second = cluster.Send(0, client: 1, Op.Delete("k"), Op.Add("n", 1) with { Keyspace = "free" });
        Assert.Equal(OperationStatus.NotFound, cluster.Send(0, client: 2, Op.Get("k")).Done.Only.Status);
        Assert.True(first.IsWaiting && second.IsWaiting);

        Assert.Equal("first", cluster.Await(first).Results[2].Value);
        Assert.Equal((OperationStatus.Ok, 2), (cluster.Await(second).Results[0].Status, second.Done.Results[1].Number));
    }

    [Fact]
    public void The_end_of_a_term_answers_waiting_batches_by_what_they_have_applied()
    {
        LimitCluster cluster = Start(silos: 3, new KeyspaceBounds { EntriesMax = 100 });
        Ticket begun = cluster.Send(0, client: 1, Op.Set("k") with { Keyspace = "free" }, Op.Set("k"));
        Ticket queued = cluster.Send(0, client: 1, Op.Set("other"));
        cluster.Shards[0].Core.StepDown("test");
        Assert.Equal((BatchStatus.Indeterminate, BatchStatus.NotPrimary), (begun.Done.Status, queued.Done.Status));
    }

    [Fact]
    public void A_write_that_gets_no_memory_is_rejected_after_a_timeout()
    {
        LimitCluster cluster = Start(silos: 3, new KeyspaceBounds { EntriesMax = 100 });
        Ticket ticket = cluster.Send(0, client: 1, Op.Set("k"));
        cluster.Shards[0].Wait(WaitingWrites.MaxWaitMs - 50);
        Assert.True(ticket.IsWaiting);
        cluster.Shards[0].Wait(50);
        Assert.Contains("no room was made within 5 s", ticket.Done.Only.Value, StringComparison.Ordinal);
    }

    [Fact]
    public void The_entries_of_a_silent_silo_still_count_and_no_write_waits_for_it_to_evict()
    {
        LimitCluster cluster = Start(silos: 3, new KeyspaceBounds { EntriesMax = 100, Eviction = EvictionPolicy.LeastRecentlyUsed });
        for (int i = 0; i < 70; i++)
            cluster.Set(1, $"{i}");
        cluster.Settle();
        cluster.Silos[1].IsSilent = true;
        for (int i = 0; i < 100; i++)
            cluster.Set(0, $"{i}");
        cluster.Settle();
        Assert.Equal((30, 100), (cluster.Shards[0].Copy.Store.Find("ks")!.Entries, cluster.UsageOf("ks").Entries));
    }

    [Fact]
    public void A_shard_counts_once_after_its_primary_has_moved()
    {
        LimitCluster cluster = Start(silos: 3, new KeyspaceBounds { EntriesMax = 100 });
        for (int i = 0; i < 60; i++)
            cluster.Set(1, $"{i}");
        cluster.Settle();
        cluster.Silos[1].IsSilent = true;
        cluster.Shards[1] = cluster.StartPrimary(1, cluster.Silos[2], cluster.Shards[1].Options, cluster.Shards[1].Copy, epoch: 2);
        cluster.Shards[1].Wait(cluster.Shards[0].Ms - cluster.Shards[1].Ms);
        Assert.Equal(40, Enumerable.Range(0, 50).Count(i => cluster.Do(0, Op.Set($"{i}")).Status == OperationStatus.Ok));
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(1, true)]
    [InlineData(3, true)]
    public void A_shard_evicts_for_others_before_its_first_tick_with_new_settings_or_in_a_new_term(int silos, bool isNewTerm)
    {
        KeyspaceBounds bounds = new() { EntriesMax = 100, Eviction = EvictionPolicy.LeastRecentlyUsed };
        LimitCluster cluster = Start(silos, isNewTerm ? bounds : new KeyspaceBounds());
        for (int i = 0; i < 100; i++)
            cluster.Set(1, $"{i}");
        cluster.Settle();
        if (isNewTerm)
        {
            cluster.Shards[1] = cluster.StartPrimary(1, cluster.Silos[^1], cluster.Shards[1].Options, cluster.Shards[1].Copy, epoch: 2);
        }
        else
        {
            PrimaryOptions limited = cluster.Shards[0].Options with { Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = bounds } };
            Array.ForEach(cluster.Shards, shard => shard.Core.Reconfigure(limited, shard.Now));
        }

        cluster.Set(0, "new");
        cluster.Settle();
        Assert.Equal((1, 100), (cluster.Shards[0].Copy.Store.Find("ks")!.Entries, cluster.UsageOf("ks").Entries));
    }

    private static LimitCluster Start(int silos, KeyspaceBounds bounds, int seed = 1) => new(silos, Shards, new() { ["ks"] = bounds }, seed);
}
