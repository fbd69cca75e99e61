using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Layout;
using Grid.Replication.Records;
using Grid.Storage;

namespace Grid.Tests.Simulation.Progress;

/// <summary>
/// Checks invariants 29 to 32 under writes without a gap, with a silo at a round trip that the seed selects. The timeouts are a silo's
/// defaults, and the sizes are scaled down.
/// </summary>
internal sealed class ProgressScenario
{
    public static readonly int[] RoundTripsUs = [200, 500_000, 15_000, 100_000, 2000];

    private const int DrainMs = 2000;
    private const int DrainPeriodMs = 200;

    private readonly World _world;
    private readonly SimPrimary _primary;
    private readonly SteadyWriter _writer;
    private readonly int _distant;
    private readonly int _roundTripUs;

    private ProgressScenario(World world, int keys, bool usesOneHash = false)
    {
        _world = world;
        Simulator.CreateShards(world);
        world.Chaos = false;
        world.AreClientsStopped = true;
        world.RunFor(world.Plan.Primary.ReplicaTimeoutMs);
        _primary = FindPrimary()!;
        _distant = world.Silos.First(silo => silo != _primary.Silo).Index;
        _roundTripUs = RoundTripsUs[world.Seed % (ulong)RoundTripsUs.Length];
        _writer = new SteadyWriter(_primary, usesOneHash);
        _writer.Fill(keys);
    }

    private ShardRecord Record => _world.Store.Current(0);

    private SimSilo Distant => _world.Silos[_distant];

    private bool IsDistantInSync => Record.InSync.Any(copy => copy.Silo == Distant.Name);

    /// <summary>At least three writes fall into each round trip.</summary>
    private int GaplessUs => Math.Min(_roundTripUs / 3, 5000);

    private int MaxStepMs => 5000 + (30 * _roundTripUs / 1000);

    private ShardPresent Placement => new(
        0,
        Record.Primary!.Value.Silo,
        [.. Record.InSync.Select(static copy => copy.Silo)],
        [.. _primary.Core.Links.Select(static link => link.Silo)],
        Wanted: null,
        DataBytes: 0);

    /// <summary>An empty silo joins a primary that is alone or has a near replica, on the command stream or through a handoff.</summary>
    public static SimPlan Join(SimPlan plan) =>
        Create(silos: 2 + (plan.Keys % 2), static world => new ProgressScenario(world, keys: 20).RunJoin()) with
        {
            HasPairs = plan.ThinkMs % 2 == 0,
        };

    /// <summary>The same for one large hash, whose updates exceed the snapshot's limit. The oracle does not model hashes.</summary>
    public static SimPlan LargeKey(SimPlan _)
    {
        SimPlan plan = Create(silos: 2, static world => new ProgressScenario(world, keys: 2000, usesOneHash: true).RunJoin());
        return plan with { HasOracle = false, Primary = plan.Primary with { SnapshotKeptBytesMax = 64 << 10 } };
    }

    /// <summary>The silo with the only copy stops, while the writes are twice as fast as the link.</summary>
    public static SimPlan Drain(SimPlan drawn)
    {
        SimPlan plan = Create(silos: 2, static world => new ProgressScenario(world, keys: 700).RunDrain());
        long pinBytes = drawn.Keys % 2 == 0 ? 128 << 10 : 4 << 20;
        return plan with { Primary = plan.Primary with { ItemBytesMax = 8 << 10, SyncPinBytes = pinBytes, SyncPinBytesMax = pinBytes } };
    }

    /// <summary>Both in-sync silos lose power, and the demoted third one survives.</summary>
    public static SimPlan Survivor(SimPlan _) =>
        Create(silos: 3, static world => new ProgressScenario(world, keys: 20).RunSurvivor()) with { FlushMs = 2000 };

    private static SimPlan Create(int silos, Action<World> script) => new()
    {
        Silos = silos,
        Shards = 1,
        Clients = 1,
        Paths = [ClientPath.GrainCalls],
        ChaosMs = 0,
        Keys = 3,
        ValueBytesMax = 20,
        ThinkMs = 100,
        Primary = new() { Replicas = silos - 1, ReplicaTimeoutMs = 3000, Compress = false, ClosesCompleteWindow = true },
        Replica = new() { ReplicaTimeoutMs = 3000 },
        Script = script,
    };

    private static UInt128 DigestOf(ShardCopy copy)
    {
        ContentDigest digest = new();
        using ShardSnapshot scan = copy.Store.BeginSnapshot(copy.Store.LastVersion);
        for (bool hasMore = true; hasMore;)
            hasMore = scan.Next(digest, 1000, 1 << 20);
        return digest.Value;
    }

    private void RunJoin()
    {
        ReplaceDistantSilo();
        StartWrites(GaplessUs, linkShare: 0.08);
        RolloutCheck rollout = new(Distant.Name, _world.Plan.Primary.Replicas);
        Expect("29: the replica does not join the in-sync set", () =>
        {
            Require(Record.InSync.Length > 1 || rollout.FindObstacle([Placement]) is not null, "31: the new silo is ready too early");
            return IsDistantInSync;
        });
        Require(rollout.FindObstacle([Placement]) is null, "31: the new silo is in sync, but not ready");
        Require(_writer.Failures == 0, $"29: {_writer.Failures} writes failed during the join");
        Expect("29: the primary cannot hand over", () =>
        {
            _primary.HandOver(Distant.Name);
            return FindPrimary()?.Silo == Distant;
        });
        Finish(_writer.Acknowledged, "1");
    }

    /// <summary>Takes the steps of a stopping silo: it hands the shard over, and exits when that is done or its time is up.</summary>
    private void RunDrain()
    {
        ReplaceDistantSilo();
        StartWrites(intervalUs: 2000, linkShare: 2);
        _primary.Avoid([_primary.Silo.Name]);
        DrainExtension extension = new(maxPauseMs: 0);
        long beganMs = _world.NowMs;
        while (FindPrimary()?.Silo != Distant)
        {
            extension.Observe([Placement], [Distant.Name], _world.NowMs);
            long elapsedMs = _world.NowMs - beganMs;
            Require(elapsedMs < DrainMs || extension.IsNeeded(_world.NowMs), "30: the silo stops before its shard has moved");
            Require(elapsedMs < 6 * MaxStepMs, "30: the drain does not finish");
            if (IsDistantInSync)
                _primary.HandOver(Distant.Name);
            _world.RunFor(DrainPeriodMs);
        }

        _world.Crash(_primary.Silo);
        Finish(_writer.Acknowledged, "30");
    }

    private void RunSurvivor()
    {
        Expect("14: the record does not list the disks", () => Record.OnDisk.Length == 3);
        StartWrites(GaplessUs, linkShare: 0.08);
        _primary.Silo.Demoted = Distant.Name;
        Expect("27: the demoted replica stays in the set", () => !IsDistantInSync);
        _world.RunFor(_world.Faults.Between(20, 100) + (2 * _roundTripUs / 1000));
        foreach (SimSilo silo in _world.Silos.Where(silo => silo != Distant).ToArray())
            _world.Crash(silo, losesPower: true);
        LogPosition longest = Distant.Slot(0).Copy!.Position;
        Expect("12: the shard does not recover", () =>
        {
            _world.Place(0);
            return FindPrimary() is not null;
        });
        Finish(longest, "32");
    }

    private void ReplaceDistantSilo()
    {
        SimSilo old = Distant;
        _world.Crash(old, restart: false);
        _world.DeclareDead(old);
        Expect("12: the dead silo stays in the set", () => !IsDistantInSync);
        _world.Join(_distant);
    }

    /// <param name="intervalUs">The time between two writes.</param>
    /// <param name="linkShare">The share of the link's bandwidth that the writes take.</param>
    private void StartWrites(int intervalUs, double linkShare)
    {
        _world.DistantLink = new DistantLink(_distant, _roundTripUs, (long)(SteadyWriter.WriteBytes * 1e6 / intervalUs / linkShare));
        _writer.Start(intervalUs);
    }

    /// <summary>Checks that the shard has a position, and that its copies become equal.</summary>
    private void Finish(LogPosition mustHave, string invariant)
    {
        ShardCopy copy = FindPrimary()!.Copy;
        bool hasPosition = mustHave.Offset > 0 && copy.Log.EndOffset >= mustHave.Offset && copy.PositionAt(mustHave.Offset) == mustHave;
        Require(hasPosition, $"{invariant}: the shard continues without {mustHave}");
        _writer.Stop();
        _world.DistantLink = null;
        Expect("12: the shard does not settle", () => Simulator.IsSettled(_world));
        Require(_world.Running.Select(static silo => DigestOf(silo.Slot(0).Copy!)).Distinct().Count() == 1, "4: the copies differ");
        _world.AreClientsStopped = false;
    }

    private SimPrimary? FindPrimary() => _world.Find(Record.Primary!.Value.Silo)?.Slot(0).Primary;

    private void Expect(string broken, Func<bool> holds) =>
        Require(_world.RunUntil(_world.NowMs + MaxStepMs, holds), $"{broken} within {MaxStepMs} ms");

    private void Require(bool holds, string broken)
    {
        if (!holds)
            throw _world.Violation($"Invariant {broken}, at a round trip of {_roundTripUs} µs: {Record}");
    }
}
