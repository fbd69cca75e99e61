using Grid.Replication.Primary.Caches;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Checks linearizability and strict serializability while clients cache under leases. The output reports their hits.</summary>
public sealed class LeasedCacheSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 16;
    private const int SeedsPerProfile = 2;

    public static TheoryData<string> Profiles => [.. FaultProfile.ForHolders];

    [Fact]
    public void Cached_reads_are_linearizable_with_paused_partitioned_and_drifting_holders()
    {
        SeedRun run = SeedRun.Pass(output, RandomSeeds, static plan => FaultProfile.For(FaultProfile.LeasedCaches, plan));
        run.Expect(timesPerSeed: 20, "CacheHit");
        run.Expect(timesPerSeed: 0.5, "CacheHitWhileCutOff", "HolderPaused", "HolderCutOff", "KeyLinearizable");
        TestContext.Current.SendDiagnosticMessage($"Simulation, with {run.Counts["CacheHit"]} hits of leased caches: {run.Cost}");
    }

    [Theory]
    [MemberData(nameof(Profiles))]
    public void Every_invariant_holds_with_holders_in_the_profile(string profile) =>
        SeedRun.Pass(output, SeedsPerProfile, plan => FaultProfile.For(FaultProfile.WithHolders(profile), plan))
            .Expect(timesPerSeed: 0, "CacheHit");

    [Fact]
    public void A_hybrid_cache_is_never_stale() =>
        SeedRun.Pass(output, seeds: 4, static plan => FaultProfile.For(FaultProfile.HybridCaches, plan))
            .Expect(timesPerSeed: 2, "HybridHit", "HybridMiss", "HybridInvalidated");

    [Fact]
    public void A_redis_port_that_caches_is_never_stale_and_keeps_its_other_invariants()
    {
        SeedRun run = SeedRun.Pass(output, seeds: 3, static plan => FaultProfile.For(FaultProfile.RedisHolders, plan));
        run.Expect(timesPerSeed: 20, "PortCacheHit");
        run.Expect(timesPerSeed: 0.5, "PortChecked");
    }

    [Fact]
    public void Messages_grow_in_proportion_to_the_holders()
    {
        double[] perHolder = [.. ((int[])[5, 20, 100]).Select(MeasureRequestsPerHolder)];

        // Each holder renews four to six times a second, and acknowledges the writes of the keys that it has.
        Assert.All(perHolder, static rate => Assert.InRange(rate, 3, 12));
    }

    /// <summary>Returns the requests of one holder to one shard in a second, while every client reads and one of them writes.</summary>
    private double MeasureRequestsPerHolder(int holders)
    {
        const int Shards = 2, FromMs = 4000, MeasuredMs = 3000;
        long requests = 0;
        int sessions = 0, maxOwed = 0;
        Simulator.Run(1, plan => FaultProfile.WithHolders(FaultProfile.Reliable(plan)) with
        {
            Paths = [ClientPath.Connections],
            Clients = holders,
            Shards = Shards,
            Keys = 50,
            Readers = 1,
            OwnKeys = 0,
            Transactions = 0,
            Commands = false,
            PrimaryWrites = 0,
            ThinkMs = 150,
            HolderFaultMs = 0,
            ChaosMs = FromMs + MeasuredMs,
            Primary = FaultProfile.WithHolders(plan).Primary with { LeaseMs = 1000, ClientsMax = 4096, RepliesWaitingMax = 10_000 },
            Script = Observe,
        });
        double rate = requests * 1000.0 / MeasuredMs / sessions;
        output.WriteLine(
            $"{holders} holders: {sessions} sessions on {Shards} shards, {requests * 1000 / MeasuredMs / Shards} requests per shard and " +
            $"second ({rate:F1} per holder), {CacheMarks.Bytes / 1024} KiB of marks per shard, at most {maxOwed} queued invalidations");
        Assert.InRange(sessions, holders * Shards * 9 / 10, holders * Shards);
        return rate;

        void Observe(World world)
        {
            world.After(FromMs * 1000L, null, () => requests = -world.Counts["CacheLeaseRequest"]);
            world.After((FromMs + MeasuredMs) * 1000L, null, () =>
            {
                requests += world.Counts["CacheLeaseRequest"];
                sessions = HoldersIn(world).Count();
            });
            for (int ms = FromMs; ms < FromMs + MeasuredMs; ms += 2)
                world.After(ms * 1000L, null, () => maxOwed = Math.Max(maxOwed, HoldersIn(world).Sum(static holder => holder.OwedCount)));
        }
    }

    private static IEnumerable<CacheHolder> HoldersIn(World world) =>
        world.Running.SelectMany(static silo => silo.Slots).SelectMany(static slot => slot.Primary?.Core.Caches.Holders ?? []);
}
