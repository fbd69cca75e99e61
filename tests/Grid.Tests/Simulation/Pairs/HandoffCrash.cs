using Grid.Replication.CommandStream;
using Grid.Replication.Primary;

namespace Grid.Tests.Simulation.Pairs;

/// <summary>The failures that <see cref="HandoffCrash"/> injects.</summary>
public enum HandoffFault
{
    PrimaryCrash,
    ReplicaCrash,

    /// <summary>The replica's grain restarts on the same copy, and attaches again.</summary>
    ReplicaRestart,

    /// <summary>The primary cannot reach the replica.</summary>
    Partition,
}

/// <summary>
/// Replaces a silo under writes, and injects a failure after a given number of steps of the new replica's handoff. The steps run from the
/// start of the snapshot until the record names the replica. Each one changes the link's phase, channel or offsets, or the in-sync set.
/// </summary>
internal sealed class HandoffCrash(HandoffFault fault, int step)
{
    private const int TimeoutMs = 30_000;

    /// <summary>The state of the handoff at the failure, or null if it had no such step.</summary>
    public HandoffStep? InterruptedAt { get; private set; }

    /// <summary>Makes the streams slow, so that the shared link would overtake them.</summary>
    public SimPlan Plan(SimPlan plan) => FaultProfile.Reliable(FrameWorkload.WithPairs(plan)) with
    {
        Script = Run,
        Shards = 1,
        ThinkMs = 4,
        ChaosMs = 200,
        StreamDelayUs = 3000,
    };

    /// <summary>Returns a plan whose seed selects the failure and its step.</summary>
    public static SimPlan AtAnyStep(SimPlan plan) => new HandoffCrash(default, 0).Plan(plan) with
    {
        Script = static world => new HandoffCrash(world.Faults.Pick(Enum.GetValues<HandoffFault>()), world.Faults.Below(60)).Run(world),
    };

    private static object StateOf(ShardPrimary primary, PrimaryLink link) => link.Phase == LinkPhase.Online
        ? (link.Handoff.Step, link.NextOffset, link.Acknowledged, primary.ProposedRecord, primary.Record)
        : link.Phase;

    private void Run(World world)
    {
        Simulator.CreateShards(world);
        SimSilo source = world.Directory[0]!;
        ShardPrimary primary = source.Slot(0).Primary!.Core;
        world.AreClientsStopped = true;
        world.Crash(world.Silos.First(silo => silo != source));
        if (!world.RunUntil(world.NowMs + TimeoutMs, () => FindSyncing() is not null, checkEveryUs: 0))
            throw world.Violation("The new silo gets no full sync.");

        world.AreClientsStopped = false;
        PrimaryLink link = FindSyncing()!;
        int steps = 0;
        for (; steps < step && !primary.Record.Names(link.Copy); steps++)
        {
            object before = StateOf(primary, link);
            if (!world.RunUntil(world.NowMs + TimeoutMs, () => !StateOf(primary, link).Equals(before), checkEveryUs: 0))
                throw world.Violation($"Invariant 12: without any fault, the handoff stalls at {link.Handoff.Step}.");
        }

        InterruptedAt = steps == step ? link.Handoff.Step : null;
        Fail(world, source, world.Find(link.Silo)!);

        PrimaryLink? FindSyncing() => primary.Links.FirstOrDefault(static link => link.Phase == LinkPhase.Syncing);
    }

    private void Fail(World world, SimSilo source, SimSilo target)
    {
        world.Note($"{fault} after {step} steps");
        switch (fault)
        {
            case HandoffFault.ReplicaRestart:
                target.Slot(0).Replica!.Vanish();
                target.Slot(0).StartReplica();
                break;
            case HandoffFault.Partition:
                world.Cut(source, target);
                break;
            default:
                world.Crash(fault == HandoffFault.PrimaryCrash ? source : target);
                break;
        }
    }
}
