using Grid.Formats.Operations;
using Grid.Tests.Simulation.Stores;

namespace Grid.Tests.Simulation;

/// <content>The profiles in which replicas answer reads.</content>
internal static partial class FaultProfile
{
    /// <summary>Replicas answer reads, under the random faults of the plan.</summary>
    public const string ReplicaReads = "ReplicaReads";

    /// <summary>The profiles that also run with reads at replicas, under the name that <see cref="WithReaders(string)"/> returns.</summary>
    public static IEnumerable<string> ForReaders =>
    [
        Placements, Losses, Power, Quiet, Pauses, Callers, Busy, Deltas, Transactions, TransactionFailovers, PersistedTransactions,
        RedisPort, FrameTakeovers, MixedRoutes, WriteThrough, SlowSilos,
    ];

    private static (string[] Names, Func<SimPlan, SimPlan> Change)[] ReadLeaseProfiles =>
    [
        ([ReplicaReads, "ReadsPendingKey", "ReadsPastClear", "ForgetsInheritedTail", "UsesOwnClock"], WithReaders),
        (["CommitsPastReaders", "ReadsPastLease", "KeepsLeaseAfterAttach", "GrantsToLaggard"], plan => WithReaders(Only(
            plan, Fault.Cut, Fault.FalseDeath, Fault.ReplicaReset, Fault.Freeze)) with
        {
            Shards = 2,
            Clients = 4,
            ThinkMs = 5,
            ValueBytesMax = 50,
            ChaosMs = 6000,
            NemesisMs = 500,
            ItemLost = 0.002,
            Primary = WithReaders(plan).Primary with { Replicas = 2, MinInSync = 0, LeaseMs = 1200 },
        }),
        (["LeaseOutlastsGrants", "ForgetsOwnGrant", "ReadLeaseIgnoresDrift"], plan => WithReaders(Reliable(plan)) with
        {
            ThinkMs = 30,
            CallDelayUsMax = 200,
        }),
        (["JoinsWithShortGrant", "GrantsBeforeBarrier"], plan => WithReaders(Failovers(plan)) with
        {
            NemesisMs = 600,
            PlacementChangeMs = 150,
            CallStuck = 0.1,
        }),
        (["HandsOverWithReaders", "IgnoresRevocation", "TakesRevokedLease"], plan => WithReaders(Reliable(plan)) with
        {
            IsReliable = false,
            HandOverMs = 400,
            ChaosMs = 6000,
            StreamDelayUs = 15_000,
        }),
        (["RepliesPastReaders", "CoversKeyspaceEarly"], plan => SlowStreams(plan) with { PrimaryWrites = 0.1 }),
        (["ForgetsRequiredOffset"], plan => SlowStreams(Contention(plan)) with { PrimaryWrites = 0, Readers = 1, Transactions = 0.05 }),
        ([
            "IgnoresPrepare", "ForgetsInheritedPrepares", "ValidatesUnderReaders", "EndsExclusionWhileLocked", "ValidatesPastReaders",
            "ValidatesUnseenReads", "ReadsUncommittedLocalCopy", "CommandReadsPendingKey",
        ], plan => WithReaders(Contention(plan)) with
        {
            ChaosMs = 4000,
            Transactions = 0.15,
            CallLost = plan.Keys % 2 == 0 ? 0.03 : 0,
            PrimaryWrites = 0,
            Primary = WithReaders(Contention(plan)).Primary with { ExclusionMs = 1, HeartbeatMs = 40 },
        }),
        (["StoresUnderReaders", "CoversSuspendedCommit"], plan => WithReaders(StoreWorkload.AddTo(plan, StoreMode.WriteThrough)) with
        {
            PrimaryWrites = 0,
        }),
        (["ReadsPastOwnWrite"], plan => WithReaders(Reliable(plan)) with { OwnKeys = 1, Readers = 0, Paths = [ClientPath.InProcess] }),
    ];

    /// <summary>Returns the name of a profile with reads at replicas.</summary>
    public static string WithReaders(string profile) => $"{ReplicaReads}+{profile}";

    /// <summary>Lets replicas answer reads. Exclusions are short and rare, so that leases often start again.</summary>
    private static SimPlan WithReaders(SimPlan plan) => plan with
    {
        // These workloads keep their clients, which must not die with a silo.
        Paths = plan.Store is not null || plan.HasPairs
            ? [ClientPath.Connections]
            : [ClientPath.InProcess, ClientPath.InProcess, ClientPath.InProcess, ClientPath.Connections],
        Clients = Math.Max(plan.Clients, 3),
        Readers = 0.6,
        PrimaryWrites = plan.Keys % 3 == 0 ? 0.01 : 0,
        Primary = plan.Primary with { ReadLeases = true, ExclusionMs = 10 * plan.ThinkMs },
        Replica = plan.Replica with { ReadLeases = true },
    };

    /// <summary>Makes large mutations wait for their stream, so that the heartbeats with the leases overtake them.</summary>
    private static SimPlan SlowStreams(SimPlan plan) => WithReaders(Reliable(plan)) with
    {
        ThinkMs = 20,
        ChaosMs = 4000,
        ValueBytesMax = 6000,
        StreamDelayUs = 60_000,
        Primary = WithReaders(plan).Primary with
        {
            ExclusionMs = 1,
            HeartbeatMs = 100,
            LeaseMs = 1200,
            ReplicaTimeoutMs = 1500,
            ItemBytesMax = 2048,
            BytesUnsentMax = 6 << 10,
            RepliesWaitingMax = 1000,
        },
        Replica = WithReaders(plan).Replica with { ReplicaTimeoutMs = 1500 },
    };
}
