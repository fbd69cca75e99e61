using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <summary>Takes a slow replica through a demotion under steady writes, without other faults, and checks invariants 27 and 28.</summary>
internal sealed class SlowReplica(World world)
{
    private const int MaxStepMs = 1500;

    private ShardRecord Record => world.Store.Current(0);

    public static SimPlan AddTo(SimPlan plan) => new()
    {
        Silos = 3,
        Shards = 1,
        Clients = 3,
        ChaosMs = 0,
        Keys = 200,
        ValueBytesMax = 20,
        ThinkMs = 15,
        Readers = 0,
        CallDelayUsMax = 500,
        Primary = new() { Replicas = 2, MinInSync = plan.Keys % 2 },
        Replica = new(),
        Script = static world => new SlowReplica(world).Run(),
    };

    private void Run()
    {
        Simulator.CreateShards(world);
        world.Chaos = false;
        SimPrimary primary = world.Find(Record.Primary!.Value.Silo)!.Slot(0).Primary!;
        CopyName slow = Record.Members.First();
        SimSilo other = world.Find(Record.Members.Last().Silo)!;
        world.AreClientsStopped = true;
        world.RunFor(primary.Options.ReplicaTimeoutMs);
        world.AreClientsStopped = false;
        world.Find(slow.Silo)!.DelayMs = world.Faults.Between(60, 120);
        primary.Silo.Demoted = slow.Silo;
        Expect("27: commits still wait for the demoted replica", () => !Record.Names(slow));

        long version = Record.Version;
        int linksEnded = world.Oracles[0].LinksEnded;
        world.AreClientsStopped = true;
        world.RunFor(MaxStepMs);
        if (Record.Version != version || world.Oracles[0].LinksEnded != linksEnded)
            throw world.Violation($"Invariant 27: the demoted replica does not stay linked and outside the set: {Record}");

        world.AreClientsStopped = false;
        world.RunFor(200);
        switch (world.Seed % 3)
        {
            case 0:
                primary.Silo.Demoted = null;
                break;
            case 1:
                primary.Avoid([other.Name]);
                break;
            default:
                world.Crash(other);
                world.DeclareDead(other);
                break;
        }

        Expect("28: the demoted replica is needed and does not rejoin", () => Record.Names(slow));
        primary.Avoid([]);
    }

    private void Expect(string broken, Func<bool> holds)
    {
        if (!world.RunUntil(world.NowMs + MaxStepMs, holds))
            throw world.Violation($"Invariant {broken} after {MaxStepMs} ms: {Record}");
    }
}
