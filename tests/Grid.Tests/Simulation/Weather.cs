using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Tests.Simulation;

/// <summary>
/// Fault profiles ("weathers") that stress one rule each, so that the rule's mutant is detected within a few seeds. Many are harsher than
/// any random plan, so the unmodified code also runs in each of them.
/// </summary>
internal static class Weather
{
    /// <summary>The desired placement changes constantly, and silos shut down.</summary>
    public const string Wishes = "Wishes";

    /// <summary>Shards lose all their in-sync copies, and an operator accepts the loss.</summary>
    public const string Losses = "Losses";

    /// <summary>First primaries are lost before they have a replica.</summary>
    public const string Founding = "Founding";

    /// <summary>Silos have disks, and lose power, often all at once.</summary>
    public const string Power = "Power";

    /// <summary>Silos lose power, and their disks are slow, have outages and corrupt data.</summary>
    public const string BadDisks = "BadDisks";

    /// <summary>Writes are rare, so copies become idle between them, as in a real silo.</summary>
    public const string Quiet = "Quiet";

    /// <summary>Silos pause and are partitioned, and decide themselves who is suspended and who is declared dead.</summary>
    public const string Pauses = "Pauses";

    /// <summary>Limits so small that most entries are evicted soon.</summary>
    private static readonly Dictionary<string, KeyspaceBounds> SmallCaches = new()
    {
        ["ks0"] = new() { EntriesMax = 4, Eviction = EvictionPolicy.LeastRecentlyUsed },
        ["ks1"] = new() { EntriesMax = 5, Eviction = EvictionPolicy.LeastFrequentlyUsed },
    };

    /// <summary>Each weather, with the names of the mutants that it targets.</summary>
    private static readonly (string[] Names, Func<SimPlan, SimPlan> Change)[] ByName =
    [
        (["IgnoresHigherEpoch", "HidesHigherEpoch", "CountsLatestGrant"], Coups),
        (["SyncsNamedMember", "CutsAppliedData"], plan => plan with { NemesisMs = 200, ChaosMs = 6000 }),
        (["IgnoresOwnerToken", "ClockStandsStill", "ReattachesOnAnyChange"], plan => plan with { NemesisMs = 150 }),
        (["CountsAnyAcknowledgement"], plan => Gaps(ShortBacklog(plan)) with
        {
            Shards = 4,
            Clients = 4,
            ChaosMs = 6000,
            CallStuck = 0.3,
            ItemLost = 0.05,
            SliceMsMax = 40,
            Primary = ShortBacklog(plan).Primary with { SyncWindowMs = 20 },
            Replica = plan.Replica with { BackoffMs = 5, BackoffMaxMs = 20 },
        }),
        (["TakesStaleItems", "TakesForeignPieces"], plan => Gaps(plan) with { ItemsLeftOver = 1, ItemRepeated = 0.1 }),
        (["InstallsHalfLoad"], plan => Gaps(ShortBacklog(plan)) with { Keys = 80, ItemLost = 0.05 }),
        (["NeverGivesUpSnapshot"], plan => Flood(plan) with { SliceMsMax = 100 }),
        (["NeverRefusesWrites"], plan => Flood(plan) with { OutstandingMax = 24 }),
        (["SilentWhileLoading"], plan => Flood(plan) with { SliceMsMax = 100, NemesisMs = 0, SlowSilo = 0, Replica = plan.Replica with { KeptBytesMax = 2 << 10 } }),
        (["PinsWithoutBound", "UnpinsLinks", "SendsMoreThanKept", "NeverDoublesBudget", "RefusesBeforeLaggards"], plan => Flood(plan) with { SliceMsMax = 100, OutstandingMax = 24 }),
        (["TrustsSavedSnapshot"], plan => Gaps(plan) with { PayloadDamaged = 0.3, ItemDamaged = 0, Primary = plan.Primary with { Transport = SyncTransport.Disk } }),
        (["NeverAsksForPlaintext"], plan => Gaps(plan) with { PayloadDamaged = 1, ItemDamaged = 0 }),
        (["JoinsUnreadableSnapshot"], plan => plan with
        {
            Silos = 4,
            PlainSilo = 0.5,
            NemesisMs = 200,
            Primary = plan.Primary with { Replicas = 3, Compress = true, Transport = SyncTransport.Disk, SavedSnapshotMs = 3000 },
        }),
        (["EndsSnapshotForAll"], plan => Gaps(plan) with { Silos = 5, SliceMsMax = 40 }),
        (["EndsLoadedLinks", "FailsWholeCohort"], UnevenCohorts),
        (["TakesOldPermits"], plan => Gaps(ShortBacklog(plan)) with
        {
            Silos = 3,
            PlacesMax = 1,
            PermitUsMax = 1_000_000,
            NemesisMs = 120,
            ChaosMs = 6000,
            Primary = ShortBacklog(plan).Primary with { Replicas = 1, MinInSync = 0, SyncWindowMs = 20 },
        }),
        (["IgnoresMaxCohort"], plan => plan with { Silos = 5, Primary = plan.Primary with { Replicas = 3, MaxCohort = 1 } }),
        (["CountsLeaseFromAnswer"], plan => Coups(plan) with { CallDelayUsMax = 8000, CallStuck = 0.3 }),
        (["ClientTakesOldAnswers"], plan => plan with { CallStuck = 0.3, NemesisMs = 200 }),
        (["EvictsSilently", "IgnoresSessionFloor"], plan => Repeats(plan) with { Clients = 4, Primary = plan.Primary with { SessionsMax = 2 } }),
        (["RepeatsWithoutLookup", "RepeatsPlainSets", "RepeatsBehindLaterEffects", "TellsUncommittedResult", "ClientRepeatsAsNew"], Repeats),
        (["SplitsCompound", "RepeatsCommands", "ReportsUncommittedPop", "ReadsUncommittedTransfer"], plan => Repeats(plan) with { Commands = true }),
        (["RecordsOnlyRoutingKey", "ChecksOnlyRoutingKey"], plan => Repeats(plan) with { Commands = true }),
        (["SnapshotsWithoutReplies"], plan => Gaps(ShortBacklog(plan)) with { Commands = true }),
        (["SurrendersEarly", "ExecutesSealed", "ReignsAfterSurrender"], HandOvers),
        (["ShrinksWithoutMajority", "CountsSilenceWhileCutOff"], Splits),
        (["SuspendsWithoutQuorum", "SuspendsWithoutCompare", "SuspendedSilosVote", "ResumesWhilePartitioned", "CountsOwnPause",
            "WaitsForSuspendedPrimary", "ExecutesAfterPause", "ExpiresAfterPause", Pauses], Suspending),
        (["ForgetsTheSilent"], plan => Splits(plan) with { HandOverMs = 80 }),
        (["ServesBeforeBarrier"], plan => Coups(plan) with { ThinkMs = 3, Keys = 4 }),
        (["RepliesWithoutLease"], plan => Depositions(plan) with
        {
            // Most keys have no uncommitted writes when the deposed primary starts rejecting writes, so it can still serve them.
            Shards = 1,
            Keys = 60,
            ValueBytesMax = 200,
            OutstandingMax = 3,
            ChaosMs = 12_000,
            Primary = Depositions(plan).Primary with { UncommittedBytesMax = 2 << 10 },
        }),
        (["VoidsGrantsOfTheLost"], plan => Coups(plan) with { NemesisMs = 0, LeaveMs = 500, Clients = 4, ThinkMs = 5, Primary = plan.Primary with { Replicas = 3, MinInSync = 1, LeaseMs = 1200 } }),
        (["BelievesTimeouts"], plan => plan with { RecordSlow = 0.3 }),
        (["AcceptsLossOfTheLiving"], plan => AfterLosses(plan) with
        {
            Shards = 1,
            LossMs = 800,
            LossSeeming = 1,
            Primary = AfterLosses(plan).Primary with { ReplicaTimeoutMs = 400, HeartbeatMs = 80, LeaseMs = 200 },
        }),
        (["AcceptsLossAtOnce", "KeepsLineageAfterLoss", "IgnoresLineage", Losses], AfterLosses),
        (["AnswersAloneUnheard"], plan => AfterLosses(plan) with
        {
            Shards = 1,
            Clients = 4,
            LossMs = 800,
            LossAlone = 1,
            Primary = AfterLosses(plan).Primary with { ReplicaTimeoutMs = 400, HeartbeatMs = 80, LeaseMs = 200 },
        }),
        (["ForgetsFirstWrite", Founding], plan => plan with
        {
            Silos = 4,
            Shards = 6,
            Clients = 4,
            ThinkMs = 5,
            ChaosMs = 4000,
            NemesisMs = 0,
            FoundingMs = 30,
            Primary = plan.Primary with { Replicas = 2, MinInSync = 0, SyncWindowMs = 100 },
        }),
        (["LeavesNoMargin"], plan => Depositions(plan) with { CallDelayUsMax = 200, Primary = Depositions(plan).Primary with { LeaseMs = 1200 } }),
        (["EvictsUnlogged", "TellsUncommittedEviction"], plan => plan with { Clients = 4, Keys = 12, ThinkMs = 5, Primary = plan.Primary with { Keyspaces = SmallCaches } }),
        (["NeverUnseals"], plan => HandOvers(plan) with { NemesisMs = 200 }),
        (["RefusesLargeWrites"], plan => plan with { ValueBytesMax = 6000, Primary = plan.Primary with { UncommittedBytesMax = 2 << 10 } }),
        (["KeepsAnyBatches"], plan => plan with { CallStuck = 0.3, OutstandingMax = 24, Primary = plan.Primary with { BatchesBehindHoleMax = 2 } }),
        (["RemembersWithoutBound"], plan => Repeats(plan) with { Clients = 4, Primary = plan.Primary with { SessionsMax = 2, SessionEntriesMax = 4 } }),
        (["ClientResendsInReverse"], plan => plan with { NemesisMs = 200, ThinkMs = 5, Keys = 3 }),
        (["IgnoresDraining"], plan => plan with { WishMs = 150, NemesisMs = 300 }),
        (["VouchesForNewMember"], plan => plan with { WishMs = 150, NemesisMs = 200, CallStuck = 0.3 }),
        (["ShrinksBeforeGrown"], plan => plan with { WishMs = 150 }),
        ([Power, "AnswersBeforeDisks", "SkipsDisksForPlainSets", "ForgetsDisk", "PromisesUnrecorded", "GoesOnWithoutAll", "GoesOnFromShortest", "CountsUnflushed"], PowerLosses),
        ([BadDisks, "RecordsDiskEarly", "PrefersDisk"], plan => PowerLosses(plan) with { DiskSlow = 0.05, DiskBreaks = 0.03, DiskDamaged = 0.05 }),
        (["GoesOnFromDamaged"], plan => PowerLosses(plan) with { DiskDamaged = 0.5 }),
        ([Wishes], plan => plan with { WishMs = 150, LeaveMs = 800 }),
        ([Quiet], plan => plan with
        {
            CopiesRest = true,
            ThinkMs = 300,
            ChaosMs = 12_000,
            Primary = plan.Primary with { ReplicaTimeoutMs = 3000, HeartbeatMs = 250, LeaseMs = 1000, EarlyMs = Ticks.EveryMs / 2 },
            Replica = plan.Replica with { ReplicaTimeoutMs = 3000 },
        }),
    ];

    /// <summary>The first name of each weather.</summary>
    public static IEnumerable<string> All => ByName.Select(weather => weather.Names[0]);

    /// <summary>All names: those of the mutants and the constants above.</summary>
    public static IEnumerable<string> Names => ByName.SelectMany(weather => weather.Names);

    /// <summary>Applies a mutant's weather to a plan. The plan's parameters are unchanged if the mutant has no weather.</summary>
    public static SimPlan For(string name, SimPlan plan) =>
        (ByName.FirstOrDefault(weather => weather.Names.Contains(name)).Change?.Invoke(plan) ?? plan) with { Weather = name };

    /// <summary>Produces many terms, and in-sync sets that keep a silent member.</summary>
    private static SimPlan Coups(SimPlan plan) => plan with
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
        CoupMs = 400,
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

    /// <summary>Drops replies.</summary>
    private static SimPlan Repeats(SimPlan plan) => plan with { CallLost = 0.1, CallStuck = 0.1, NemesisMs = 200, ThinkMs = 5 };

    private static SimPlan Gaps(SimPlan plan) => plan with { ItemLost = 0.01, ItemDamaged = 0.005, NemesisMs = 200 };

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
