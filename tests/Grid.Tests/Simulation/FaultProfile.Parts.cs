using Grid.Replication.Primary;

namespace Grid.Tests.Simulation;

/// <content>The changes of a plan that several profiles share.</content>
internal static partial class FaultProfile
{
    /// <summary>Injects no fault that can delay or lose a message.</summary>
    public static SimPlan Reliable(SimPlan plan) => plan with
    {
        IsReliable = true,
        NemesisMs = 0,
        HandOverMs = 0,
        CallLost = 0,
        CallStuck = 0,
        SlowSilo = 0,
        ItemLost = 0,
        ItemCorruption = 0,
        PayloadCorruption = 0,
    };

    /// <summary>Makes several clients contend in transactions on a few shards.</summary>
    private static SimPlan AcrossShards(SimPlan plan) => plan with
    {
        Transactions = 0.6,
        OwnKeys = 0.4,
        Shards = Math.Clamp(plan.Shards + 1, 2, 4),
        Clients = Math.Max(plan.Clients, 2),
        ThinkMs = Math.Max(plan.ThinkMs, 10),
        ValueBytesMax = Math.Min(plan.ValueBytesMax, 1000),
    };

    /// <summary>Runs many transactions and plain operations on few keys, with stable primaries.</summary>
    private static SimPlan Contention(SimPlan plan) => AcrossShards(plan) with
    {
        Shards = 3,
        Clients = 4,
        Keys = 3,
        ThinkMs = 10,
        ChaosMs = 2000,
        ValueBytesMax = 20,
        Transactions = 0.4,
        OwnKeys = 0.2,
        NemesisMs = 0,
        HandOverMs = 0,
        Primary = plan.Primary with { MinInSync = 0, ClientsMax = 4096, RepliesWaitingMax = 1000 },
    };

    /// <summary>Loses the messages of transactions on the shared keys, whose locks then last long enough to meet rare operations.</summary>
    private static SimPlan LongLocks(SimPlan plan) => Contention(plan) with
    {
        Transactions = 0.01,
        OwnKeys = 0,
        Readers = 0,
        TightClient = 0,
        Keys = 8,
        CallLost = 0.15,
        CallStuck = 0,
        Paths = [ClientPath.InProcess, ClientPath.Connections],
    };

    /// <summary>Injects only the given faults, often, into several shards with little load.</summary>
    private static SimPlan Only(SimPlan plan, params Fault[] faults) => plan with
    {
        Faults = faults,
        NemesisMs = 200,
        Silos = Math.Max(plan.Silos, 3),
        Shards = 4,
        Clients = 1,
        ChaosMs = 3000,
    };

    /// <summary>Replaces primaries often, under a light load.</summary>
    private static SimPlan Failovers(SimPlan plan) => plan with
    {
        Silos = 5,
        Shards = 3,
        Clients = 2,
        ThinkMs = 10,
        ValueBytesMax = 100,
        OwnKeys = 0,
        ChaosMs = 4000,
        NemesisMs = 200,
        Faults = [Fault.ForceTakeover, Fault.ForceTakeover, Fault.Crash, Fault.Cut, Fault.FalseDeath],
        Primary = plan.Primary with { Replicas = 3, ClientsMax = 4096 },
    };

    /// <summary>Produces many terms, and in-sync sets that keep a silent member.</summary>
    private static SimPlan ForcedTakeovers(SimPlan plan) => plan with
    {
        Silos = 5,
        NemesisMs = 200,
        ChaosMs = 6000,
        Primary = plan.Primary with { Replicas = 3, MinInSync = 3 },
    };

    /// <summary>
    /// Declares many isolated primaries dead, so that they answer clients while a successor exists. They reject writes early, because
    /// otherwise every key would be uncommitted and unreadable. Successors have enough members to accept writes at once.
    /// </summary>
    private static SimPlan Depositions(SimPlan plan) => plan with
    {
        Silos = 5,
        NemesisMs = 0,
        ForcedTakeoverMs = 400,
        ChaosMs = 6000,
        Clients = 4,
        Keys = 6,
        ThinkMs = 5,
        Primary = plan.Primary with { Replicas = 3, MinInSync = 2, ReplicaTimeoutMs = 300, HeartbeatMs = 60, LeaseMs = 200 },
    };

    /// <summary>Hands shards over constantly, under load.</summary>
    private static SimPlan HandOvers(SimPlan plan) => plan with { HandOverMs = 100, ThinkMs = 5, ChaosMs = 6000 };

    /// <summary>Partitions the cluster constantly.</summary>
    private static SimPlan Splits(SimPlan plan) => plan with
    {
        Silos = 5,
        NemesisMs = 0,
        SplitMs = 500,
        ChaosMs = 6000,
        SlowSilo = 0,
        Primary = plan.Primary with { Replicas = 2 },
    };

    /// <summary>
    /// Two to five silos, with a copy of every shard on each side of any partition. No calls are lost, so that only the faults of
    /// <see cref="Nemesis"/> make a silo silent.
    /// </summary>
    private static SimPlan Suspending(SimPlan plan)
    {
        int silos = 2 + (plan.ChaosMs % 4);
        return plan with
        {
            Silos = silos,
            NemesisMs = 0,
            ChaosMs = 8000,
            SlowSilo = 0,
            OddSilo = 0,
            CallLost = 0,
            CallStuck = 0,
            RecordSlow = 0,
            LongProcedures = 0,
            SuspendMs = 400,
            MaxPauseMs = 1200,
            Primary = plan.Primary with { Replicas = silos / 2, MinInSync = 0, ReplicaTimeoutMs = 900, LeaseMs = 300, PauseMs = 200 },
            Replica = plan.Replica with { ReplicaTimeoutMs = 900 },
        };
    }

    /// <summary>Shards lose all their in-sync copies.</summary>
    private static SimPlan AfterLosses(SimPlan plan) => plan with
    {
        Silos = 4,
        NemesisMs = 0,
        LossMs = 1500,
        ChaosMs = 6000,
        ThinkMs = 5,
        Primary = plan.Primary with { Replicas = 2, MinInSync = 0 },
    };

    /// <summary>Cuts the power of all silos occasionally.</summary>
    private static SimPlan PowerLosses(SimPlan plan) => plan with
    {
        FlushMs = 20 * plan.ThinkMs,
        PowerMs = 1500,
        ChaosMs = 6000,
        NemesisMs = plan.NemesisMs == 0 ? 0 : plan.NemesisMs + 200,
    };

    private static SimPlan FullCrashes(SimPlan plan) =>
        AcrossShards(PowerLosses(plan)) with { DiskSlow = 0.02, DiskBreaks = 0.005, HandOverMs = 700, PlacementChangeMs = 900 };

    private static SimPlan Impairments(SimPlan plan) => plan with
    {
        Faults = [Fault.Delay, Fault.PacketLoss, Fault.Stutter, Fault.Demotion, Fault.Demotion, Fault.HandOver, Fault.Crash, Fault.Cut],
        Silos = Math.Max(plan.Silos, 3),
        NemesisMs = 400,
        ChaosMs = 6000,
        Primary = plan.Primary with { Replicas = Math.Max(plan.Primary.Replicas, 2) },
    };

    private static SimPlan OwnKeys(SimPlan plan) => Repeats(plan) with
    {
        Shards = Math.Min(plan.Shards, 2),
        ChaosMs = 3000,
        HandOverMs = 300,
        OwnKeys = 1,
        ValueBytesMax = Math.Min(plan.ValueBytesMax, 1500),
        TightClient = 0.25,
    };

    /// <summary>Drops replies.</summary>
    private static SimPlan Repeats(SimPlan plan) => plan with { CallLost = 0.1, CallStuck = 0.1, NemesisMs = 200, ThinkMs = 5 };

    /// <summary>Sessions end sooner than their clients retry.</summary>
    public static SimPlan ShortSessions(SimPlan plan) => Repeats(plan) with { HasShortSessions = true };

    private static SimPlan Gaps(SimPlan plan) => plan with { ItemLost = 0.01, ItemCorruption = 0.005, NemesisMs = 200 };

    private static SimPlan ShortBacklog(SimPlan plan) => plan with
    {
        ValueBytesMax = 6000,
        Primary = plan.Primary with { BacklogBytesMax = 1, BacklogMsMax = 200 },
    };

    /// <summary>
    /// Produces many snapshots for changing members of very different speeds. Leases are long enough for the slowest member's grant to
    /// arrive.
    /// </summary>
    private static SimPlan UnevenCohorts(SimPlan plan) => ShortBacklog(plan) with
    {
        Silos = 5,
        SlowSilo = 0.4,
        NemesisMs = 120,
        ChaosMs = 6000,
        CallDelayUsMax = 3000,
        Primary = ShortBacklog(plan).Primary with { Replicas = 4, Transport = SyncTransport.Diskless, MaxCohort = 0, MixedCohort = MixedCohort.And, SyncWindowMs = 200, LeaseMs = 1200 },
    };

    /// <summary>Suspends silos that have a copy of every shard. A partitioned primary returns with writes that were rolled back.</summary>
    private static SimPlan Returning(SimPlan plan) => Suspending(plan) with
    {
        Delta = true,
        Commands = true,
        Silos = 3,
        Shards = 3,
        Clients = 3,
        Keys = 60,
        ThinkMs = 20,
        OwnKeys = 0,
        Readers = 0,
        ValueBytesMax = Math.Min(plan.ValueBytesMax, 2500),
        ChaosMs = 6000,
        MaxPauseMs = 3000,
        DepositionMs = 40,
        Primary = Suspending(plan).Primary with { Replicas = 2, ClientsMax = 4096, RepliesWaitingMax = 100_000 },
    };

    /// <summary>Writes more than the limits allow.</summary>
    private static SimPlan Flood(SimPlan plan) => plan with
    {
        Clients = 4,
        Keys = 80,
        ValueBytesMax = 6000,
        ThinkMs = 2,
        Primary = plan.Primary with
        {
            Transport = SyncTransport.Diskless,
            DualChannel = true,
            ItemBytesMax = 2048,
            BytesUnsentMax = 6 << 10,
            BacklogBytesMax = 16 << 10,
            UncommittedBytesMax = 16 << 10,
            SnapshotKeptBytesMax = 16 << 10,
            SyncPinBytes = 8 << 10,
            SyncPinBytesMax = 32 << 10,
            RepliesWaitingMax = 100_000,
            ClientsMax = 4096,
        },
        Replica = plan.Replica with { KeptBytesMax = 2 << 10 },
    };
}
