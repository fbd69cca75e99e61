using System.Text;
using Grid.Client.Near;
using Grid.Client.Telemetry;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client.Near;

/// <summary>Tests the core of the near cache. <c>GRID_SEED</c> runs one seed of its simulation, and <c>GRID_SEEDS</c> sets their number.</summary>
public sealed class NearStoreTests
{
    private const int RandomSeeds = 25;

    private readonly NearStore _store = new(capacityBytes: 100_000, seed: 1);
    private readonly NearShard _shard;

    public NearStoreTests()
    {
        _shard = new NearShard(_store.NameOf("ks"), 0) { Position = 1 };
        _shard.Prove(atMs: 0);
    }

    [Fact]
    public void No_hit_is_staler_than_its_read_allows()
    {
        long hits = 0;
        long evicted = 0;
        Seeds.Run(RandomSeeds, seed =>
        {
            NearSimulation simulation = new((int)seed);
            simulation.Run(steps: 150);
            hits += simulation.Hits;
            evicted += simulation.Store.Usage.Evicted;
        });
        long seeds = Seeds.Count(RandomSeeds);
        Assert.True(seeds == 1 || (hits > 200 * seeds && evicted > 0), $"Only {hits} hits and {evicted} evictions.");
    }

    [Fact]
    public void Eviction_keeps_the_limit_and_the_entries_that_are_read()
    {
        string[] hot = [.. Enumerable.Range(0, 20).Select(static i => $"hot{i}")];
        Array.ForEach(hot, key => Fill(key));
        for (int i = 0; i < 3000; i++)
        {
            Assert.All(hot, key => Assert.NotNull(Find(key)));
            Fill($"cold{i}");
            Assert.InRange(_store.Usage.Bytes, 0, 100_000);
        }

        NearCacheUsage usage = _store.Usage;
        Assert.Equal(3020, usage.Entries + usage.Evicted);
        Assert.Equal(usage.Entries - 20, Enumerable.Range(0, 3000).Count(i => Find($"cold{i}") is not null));
    }

    [Fact]
    public void A_large_value_is_not_kept_and_a_shared_object_counts_toward_the_limit()
    {
        Fill("large", valueBytes: 10_000);
        Assert.Equal(0, _store.Usage.Bytes);
        Fill("small", valueBytes: 1000);
        _store.Share(Find("small")!, form: this, value: "decoded");
        Assert.InRange(_store.Usage.Bytes, 3000, 3500);
        _store.Flush(_shard);
        Assert.Equal(0, _store.Usage.Bytes);
    }

    [Fact]
    public void Nothing_is_kept_before_the_first_response_or_after_the_last()
    {
        Assert.Null(_store.BeginFill(new NearShard(_shard.Keyspace, 0), "k"u8, OperationKind.Get, 0));
        _store.Close(_shard);
        Assert.Null(_store.BeginFill(_shard, "k"u8, OperationKind.Get, 0));
    }

    [Fact]
    public void Proofs_are_renewed_for_the_strictest_recent_read()
    {
        _shard.NoteRead(stalenessMs: 60_000, nowMs: 0);
        _shard.NoteRead(stalenessMs: 1000, nowMs: 0);
        _shard.NoteRead(stalenessMs: 60_000, nowMs: 100);
        Assert.InRange(_shard.ProofDueInMs(100), 500, 700);
        Assert.Equal(long.MaxValue, _shard.ProofDueInMs(NearShard.WarmMs + 1));
        _shard.NoteRead(stalenessMs: 60_000, nowMs: NearShard.WarmMs + 1);
        Assert.InRange(_shard.ProofDueInMs(NearShard.WarmMs + 1), 20_000, 40_000);
    }

    private NearEntry? Find(string key) => _store.Find(_shard.Keyspace, Encoding.UTF8.GetBytes(key), OperationKind.Get, 1000, nowMs: 0);

    private void Fill(string key, int valueBytes = 100) => _store.EndFill(
        _store.BeginFill(_shard, Encoding.UTF8.GetBytes(key), OperationKind.Get, nowMs: 0)!,
        new OperationResult { HasValue = true, Value = new byte[valueBytes] });
}
