using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Storage;
using Grid.Tests.Simulation.Pairs;
using Grid.Tests.Simulation.Port;
using Grid.Tests.Simulation.Progress;
using Grid.Tests.Simulation.Stores;

namespace Grid.Tests.Simulation;

/// <summary>
/// Fault profiles ("weathers") that stress one rule each, so that the rule's mutant is detected within a few seeds. Many are harsher than
/// any random plan, so the unmodified code also runs in each of them.
/// </summary>
internal static partial class FaultProfile
{
    private static readonly string[] WithTests =
    [
        Placements, Losses, Founding, Power, BadDisks, Quiet, Pauses, Callers, Busy, Deltas, Transactions, TransactionFailovers,
        PersistedTransactions, TransactionLosses, RedisPort, FrameTakeovers, MixedLanes, MixedRoutes, SlowShard, WriteBehind, WriteThrough,
        PersistedWriteBehind, PersistedWriteThrough, SlowSilos, PersistedSlowSilos, DemotedReplica, RedisChains,
        BusyJoin, LargeKey, BusyDrain, Survivor, LimitedBandwidth, ReplicaReads, LeasedCaches, HybridCaches, RedisHolders, Kills, Crashes,
    ];

    /// <summary>Limits so small that most entries are evicted soon.</summary>
    private static readonly Dictionary<string, KeyspaceBounds> SmallCaches = new()
    {
        ["ks0"] = new() { EntriesMax = 4, Eviction = EvictionPolicy.LeastRecentlyUsed },
        ["ks1"] = new() { EntriesMax = 5, Eviction = EvictionPolicy.LeastFrequentlyUsed },
    };

    /// <summary>Each profile, with the names of the mutants that it targets.</summary>
    private static readonly (string[] Names, Func<SimPlan, SimPlan> Change)[] ByName =
    [
        (["IgnoresHigherEpoch", "HidesHigherEpoch"], ForcedTakeovers),
        (["StampsOwnEpoch", "CommitsAdoptedTail", "CutsAppliedData", "AdoptsAnyCopy"], Failovers),
        (["AdoptsLoadingCopy"], plan => Failovers(plan) with { SliceMsMax = 100 }),
        (["ReusesEpoch"], plan => Failovers(plan) with { Faults = [Fault.Orphan, Fault.Crash, Fault.ForceTakeover], RecordSlow = 0.5 }),
        (["CountsLatestGrant", "GrantsToAnyEpoch", "TakesLeaseForGranted"], plan => Failovers(plan) with { Faults = [Fault.FalseDeath, Fault.ForceTakeover] }),
        (["SnapshotsWithoutMembers"], plan => Only(plan, Fault.Crash, Fault.ReplicaReset) with
        {
            Silos = 5,
            NemesisMs = 100,
            Primary = plan.Primary with { SyncWindowMs = 250, ClosesCompleteWindow = false },
        }),
        (["AppliesKeptTwice"], plan => Only(plan, Fault.Crash) with
        {
            Silos = 5,
            ThinkMs = 3,
            SliceMsMax = 40,
            SingleChannelSilo = 0,
            Primary = plan.Primary with { DualChannel = true, MinInSync = 0 },
        }),
        (["SyncsNamedMember"], plan => plan with { NemesisMs = 200, ChaosMs = 6000 }),
        (["IgnoresOwnerToken"], plan => Only(plan, Fault.Orphan)),
        (["ClockStandsStill"], plan => Only(plan, Fault.LongFreeze)),
        (["ReattachesOnAnyChange", "EndsLinksOnAnyChange", "KeepsOldAgreement"], plan => Only(plan, Fault.Settings) with { ChaosMs = 1500 }),
        (["GrantsWhileTakingOver", "IgnoresOwnGrant", "ServesBeforeRecord", "ServesAfterConflict"], plan => Only(plan, Fault.FalseDeath) with
        {
            RecordSlow = 0.5,
        }),
        (["DecidesCodecEarly"], plan => Only(plan, Fault.Crash) with
        {
            Silos = 5,
            PlainSilo = 0.4,
            Primary = plan.Primary with { Replicas = 3, Compress = true, MaxCohort = 0, MixedCohort = MixedCohort.And, SyncWindowMs = 200 },
        }),
        (["TakesOlderAttach"], plan => Only(plan, Fault.ReplicaReset) with { NemesisMs = 60, CallStuck = 0.3 }),
        (["ForgetsActiveClient"], plan => Repeats(plan) with
        {
            Clients = 4,
            NemesisMs = 0,
            CallStuck = 0.3,
            Paths = [ClientPath.GrainCalls],
            Primary = plan.Primary with { ClientsMax = 2 },
        }),
        (["NeverOverloaded"], plan => plan with { Clients = 4, ThinkMs = 3, NemesisMs = 200, Primary = plan.Primary with { RepliesWaitingMax = 3 } }),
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
        (["TrustsSavedSnapshot"], plan => Gaps(plan) with { PayloadCorruption = 0.3, ItemCorruption = 0, Primary = plan.Primary with { Transport = SyncTransport.Disk } }),
        (["NeverAsksForPlaintext"], plan => Gaps(plan) with
        {
            Silos = 5,
            NemesisMs = 0,
            PlainSilo = 0,
            OddSilo = 0,
            PayloadCorruption = 1,
            ItemCorruption = 0,
            Primary = plan.Primary with { Compress = true, Checksums = true },
        }),
        (["JoinsUnreadableSnapshot"], plan => plan with
        {
            Silos = 4,
            PlainSilo = 0.5,
            NemesisMs = 200,
            Primary = plan.Primary with { Replicas = 3, Compress = true, Transport = SyncTransport.Disk, SavedSnapshotMs = 3000 },
        }),
        (["EndsSnapshotForAll"], plan => UnevenCohorts(plan) with { Clients = 1, ThinkMs = 20, SendingFails = 0.4, ItemLost = 0.02, SliceMsMax = 40 }),
        (["EndsLoadedLinks", "FailsWholeCohort"], plan => UnevenCohorts(plan) with { Clients = 1, ThinkMs = 20, SendingFails = 0.4 }),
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
        (["CountsLeaseFromAnswer"], plan => Failovers(plan) with
        {
            Faults = [Fault.ForceTakeover],
            CallStuck = 0.4,
            Primary = plan.Primary with { Replicas = 1, MinInSync = 0, LeaseMs = 600 },
        }),
        (["ForgetsEarlierAttempts"], plan => OwnKeys(plan) with { Clients = 4, ShortTimeouts = 0.9, Faults = [Fault.Crash, Fault.Orphan] }),
        (["RepeatsOvertakenReads"], plan => OwnKeys(plan) with
        {
            Clients = 4,
            Paths = [ClientPath.GrainCalls],
            NemesisMs = 0,
            HandOverMs = 100,
            ShortTimeouts = 0,
            CallStuck = 0.02,
        }),
        (["EndsSessionWithoutFloor", "EndsSessionBelowLastOperation"], ShortSessions),
        (["EvictsSilently", "IgnoresSessionFloor"], plan => Repeats(plan) with { Clients = 4, Primary = plan.Primary with { SessionsMax = 2 } }),
        (["RepeatsWithoutLookup", "RepeatsPlainSets", "RepeatsBehindLaterEffects", "TellsUncommittedResult", "RepeatsAsNew"], Repeats),
        (["SplitsCompound", "RepeatsCommands", "ReportsUncommittedPop", "ReadsUncommittedTransfer"], plan => Repeats(plan) with { Commands = true }),
        (["RecordsOnlyRoutingKey", "ChecksOnlyRoutingKey"], plan => plan with
        {
            // A reset connection loses the replies to a move that found nothing and to the calls behind it.
            Commands = true,
            Paths = [ClientPath.Connections],
            Shards = 1,
            Clients = 4,
            ThinkMs = 2,
            OwnKeys = 0,
            Readers = 0,
            TightClient = 0,
            ValueBytesMax = 20,
            ChaosMs = 5000,
            NemesisMs = 0,
            HandOverMs = 0,
            CallLost = 0.03,
            CallStuck = 0,
            Primary = plan.Primary with { MinInSync = 0, ClientsMax = 4096, SessionsMax = 4096, RepliesWaitingMax = 1000 },
        }),
        (["SnapshotsWithoutReplies"], plan => Gaps(ShortBacklog(plan)) with { Commands = true }),
        ([Deltas, "PatchesPublishedCopy", "KeepsHalfPatchedCopy", "DeltaWithoutSessions", "DeltaKeepsDeleted", "DeltaIgnoresRollback",
            "DeltaTrustsKeys", "DeltaKeepsOldItems", "KeepsDeltaSnapshot"], Returning),
        (["SurrendersEarly", "ExecutesSealed", "ReignsAfterSurrender"], HandOvers),
        (["ShrinksWithoutMajority", "CountsSilenceWhileCutOff"], Splits),
        (["SuspendsWithoutQuorum", "SuspendsWithoutCompare", "SuspendedSilosVote", "ResumesWhilePartitioned",
            "WaitsForSuspendedPrimary", "ExecutesAfterPause", "ExpiresAfterPause", Pauses], Suspending),
        (["CountsOwnPause"], plan => Suspending(plan) with { Shards = 1, Clients = 1, ThinkMs = 50, ChaosMs = 16_000 }),
        (["ForgetsTheSilent"], plan => Splits(plan) with { HandOverMs = 80 }),
        (["ServesBeforeBarrier"], plan => ForcedTakeovers(plan) with { ThinkMs = 3, Keys = 4 }),
        (["RepliesWithoutLease"], plan => Depositions(plan) with
        {
            // Most keys have no uncommitted writes when the deposed primary starts rejecting writes, so it can still serve them.
            Shards = 1,
            Keys = 60,
            ValueBytesMax = 200,
            Readers = 1,
            Paths = [ClientPath.GrainCalls],
            Primary = Depositions(plan).Primary with { UncommittedBytesMax = 2 << 10 },
        }),
        (["VoidsGrantsOfTheLost"], plan => ForcedTakeovers(plan) with { NemesisMs = 0, LeaveMs = 500, Clients = 4, ThinkMs = 5, Primary = plan.Primary with { Replicas = 3, MinInSync = 1, LeaseMs = 1200 } }),
        (["TreatsTimeoutsAsFailures"], plan => plan with { RecordSlow = 0.3 }),
        (["AcceptsLossOfLiveCopies"], plan => AfterLosses(plan) with
        {
            Shards = 1,
            LossMs = 800,
            LossSeeming = 1,
            Primary = AfterLosses(plan).Primary with { ReplicaTimeoutMs = 400, HeartbeatMs = 80, LeaseMs = 200 },
        }),
        (["AcceptsLossAtOnce", "KeepsLineageAfterLoss", Losses], AfterLosses),
        (["IgnoresLineage"], plan => AfterLosses(plan) with { Shards = 3, Clients = 2, ThinkMs = 15, LossMs = 600, ValueBytesMax = 100 }),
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
            BootstrapMs = 30,
            Primary = plan.Primary with { Replicas = 2, MinInSync = 0, SyncWindowMs = 100 },
        }),
        (["LeavesNoMargin"], plan => Depositions(plan) with { CallDelayUsMax = 200, Primary = Depositions(plan).Primary with { LeaseMs = 1200 } }),
        (["EvictsUnlogged", "TellsUncommittedEviction"], plan => plan with { Clients = 4, Keys = 12, ThinkMs = 5, Primary = plan.Primary with { Keyspaces = SmallCaches } }),
        (["NeverUnseals"], plan => HandOvers(plan) with { NemesisMs = 200 }),
        (["RefusesLargeWrites"], plan => plan with { ValueBytesMax = 6000, Primary = plan.Primary with { UncommittedBytesMax = 2 << 10 } }),
        (["KeepsAnyBatches"], plan => plan with { CallStuck = 0.3, OutstandingMax = 24, Primary = plan.Primary with { BatchesBehindHoleMax = 2 } }),
        (["RemembersWithoutBound"], plan => Repeats(plan) with { Clients = 4, Primary = plan.Primary with { SessionsMax = 2, SessionEntriesMax = 4 } }),
        ([Callers, "RequeuesInReverse", "RequeuesLast", "ReportsUnknownAsRefused", "KeepsQueuedCalls", "LeaksCapacity"], OwnKeys),
        (["ReadsPastWrites", "WritesPastReads"], plan => OwnKeys(plan) with { Paths = [ClientPath.Connections], ThinkMs = 20 }),
        (["OvertakesParkedWrites"], plan => OwnKeys(plan) with { Silos = 2, Primary = plan.Primary with { Replicas = 1, MinInSync = 1 } }),
        ([Busy, "RunsStepsDuringCall", "RunsInlineDuringCall"], plan => OwnKeys(plan) with { LongProcedures = 0.3 }),
        (["AsksNoGrantsDuringCall", "ParksGrants"], plan => Reliable(plan) with { OwnKeys = 1, LongProcedures = 0.3 }),
        ([Transactions], plan => AcrossShards(plan) with { Primary = plan.Keys % 3 == 0 ? plan.Primary with { Keyspaces = SmallCaches } : plan.Primary }),
        (["VotesUncommitted", "AnnouncesUncommitted", "ResolvesUncommitted", "PreparesChangedKeys", "SkipsValidation", "ValidatesLockedKeys",
            "ReadsLockedDirectly", "PassesLocks", "CommandPassesLocks", "TrustsLocalCopy"], Contention),
        (["ClearsLockedKeys", "ExpiresLockedKeys", "AppliesAnyPrepare"], LongLocks),
        (["ReopensEvictedSession"], plan => LongLocks(plan) with { Primary = LongLocks(plan).Primary with { SessionsMax = 2 } }),
        (["EvictsLockedKeys"], plan => LongLocks(plan) with { Primary = LongLocks(plan).Primary with { Keyspaces = SmallCaches } }),
        (["NeverAsksForOutcome", "AbortsDecided", "ForgetsDecisionEarly", "AbortsLaterRound", "RepeatsRunningCall"],
            plan => Contention(plan) with { CallLost = 0.1, CallStuck = 0.05 }),
        ([TransactionFailovers, "ValidatesUncommitted", "PromisesWithoutLease", "ForgetsWriteLocks", "TimesOutLocks", "ForgetsReadLocks"],
            plan => AcrossShards(Failovers(plan)) with { HandOverMs = 500 }),
        ([PersistedTransactions, "PromisesWithoutDisks"], plan => AcrossShards(PowerLosses(plan))),
        ([Kills, "AnswersUnwritten", "SkipsJournalForDecisions", "TrustsUnlistedDisk", "DropsOnlyWriter", "TakesOverUnflushed",
            "ListsUnflushedCopy", "IgnoresProposedDisks", "ForgetsEarlierWrites"], plan => FullCrashes(plan) with { KillShare = 1 }),
        ([Crashes, "PromisesUnflushed", "ValidatesUnflushed", "DropsOnlyFlusher"], plan => FullCrashes(plan) with { KillShare = 0.3 }),
        ([TransactionLosses], plan => AcrossShards(AfterLosses(plan))),
        ([
            RedisPort, "PortIgnoresSharedKeys", "PushOvertakesWrites", "ExecIgnoresWatch", "DropsUnwantedPop", "InvitesRetryOfUnknownWrite",
            "RepeatsUnknownScripts", "IgnoresPushForBlocked", "GetOvertakesCall",
        ], plan => PortWorkload.AddTo(AcrossShards(Failovers(plan)))),
        ([
            RedisChains, "OverlapsScripts", "OvertakesHeldCalls", "RepeatsGroupLast", "RepeatsUnknownGroup", "OvertakesUnknownGroup",
        ], plan => PortWorkload.AddTo(AcrossShards(Failovers(plan)), hasChains: true)),
        ([FrameTakeovers, "TakesItemsAfterTakeover", "DropsRestOfFrame", "RefusesWrongLink"], FrameWorkload.WithTakeovers),
        ([MixedLanes], FrameWorkload.WithLanes),
        ([MixedRoutes, "CountsFailedCall", "CreditsUnreceivedItems"], FrameWorkload.WithLimitedRoutes),
        (["HandsOffUndrained", "SendsWhileDraining", "JoinsBeforeHandoff", "SkipsCommandStream", "NeverHandsOff"], HandoffCrash.AtAnyStep),
        ([SlowShard, "WaitsForSlowLink", "MergesShardsInResponse"], FrameWorkload.WithSlowShard),
        ([WriteBehind, "ForgetsMarks", "SendsUncommitted", "SkipsSeal"], plan => StoreWorkload.AddTo(plan, StoreMode.WriteBehind)),
        ([WriteThrough, "DecidesBeforeStoring", "SkipsReload", "RepeatsCallInDoubt", "AbortsStoredCall", "AbortsSuspendedParts"],
            plan => StoreWorkload.AddTo(plan, StoreMode.WriteThrough)),
        ([PersistedWriteBehind], plan => PowerLosses(StoreWorkload.AddTo(plan, StoreMode.WriteBehind))),
        ([PersistedWriteThrough], plan => PowerLosses(StoreWorkload.AddTo(plan, StoreMode.WriteThrough))),
        ([
            "OvertakesDeferred", "InstallsStaleLoad", "LoadsUnsavedDelete", "ReadsMissAsAbsent", "TrustsGuess", "MarksNoCommands",
            "UnmarksRewrittenKey", "EvictsUnsaved", "ExpiresUnsaved", "TrustsFailedBatch", "FlushesWithoutBatchInFlight",
        ], plan => Reliable(StoreWorkload.AddTo(plan, StoreMode.WriteBehind))),
        (["LeavesInboxOpen"], plan => HandOvers(plan) with { Paths = [ClientPath.GrainCalls], NemesisMs = 200 }),
        (["ReadsWithoutLease"], plan => Depositions(plan) with { Paths = [ClientPath.Connections], Readers = 1 }),
        (["IgnoresDraining"], plan => plan with { PlacementChangeMs = 150, NemesisMs = 300 }),
        (["ShrinksBeforeGrown"], plan => plan with { PlacementChangeMs = 150 }),
        ([Power, "AnswersBeforeDisks", "SkipsDisksForPlainSets", "ForgetsDisk", "PromisesUnrecorded", "GoesOnWithoutAll", "GoesOnFromShortest", "CountsUnflushed"], PowerLosses),
        ([BadDisks, "RecordsDiskEarly"], plan => PowerLosses(plan) with { DiskSlow = 0.05, DiskBreaks = 0.03, DiskCorruption = 0.05 }),
        (["PrefersDisk"], plan => PowerLosses(plan) with
        {
            Silos = 3,
            Shards = 4,
            Clients = 1,
            ThinkMs = 10,
            PowerMs = 0,
            NemesisMs = 150,
            Faults = [Fault.Crash, Fault.Cut, Fault.Freeze],
            DiskSlow = 0.3,
            Primary = plan.Primary with { Replicas = 1, MinInSync = 0 },
        }),
        (["GoesOnFromDamaged"], plan => PowerLosses(plan) with { DiskCorruption = 0.5 }),
        ([SlowSilos, "DemotesLastReplica"], Impairments),
        ([PersistedSlowSilos], plan => PowerLosses(Impairments(plan)) with { NemesisMs = 250, PowerMs = 3000, DiskSlow = 0.05 }),
        ([DemotedReplica, "RejoinsWhileDemoted", "ReliesOnDrainingMember"], SlowReplica.AddTo),
        ([BusyJoin, "ChasesCommittedOffset", "ReportsReadyWhileJoining", "RetriesSameSeal"], ProgressScenario.Join),
        ([LargeKey, "RetriesSameSnapshotLimit"], ProgressScenario.LargeKey),
        ([BusyDrain, "DrainsAtFullSpeed", "OverrunsSuccessor", "AbandonsLastCopy", "UnsealsWhileCommitting"], ProgressScenario.Drain),
        ([Survivor, "DiscardsSurvivor"], ProgressScenario.Survivor),
        ([LimitedBandwidth, "ResendsOnTimer", "QueuesCallsWithoutLimit"], Congestion.CongestionScenario.Plan),
        ([Placements], plan => plan with { PlacementChangeMs = 150, LeaveMs = 800 }),
        ([Quiet], plan => plan with
        {
            CopiesRest = true,
            ThinkMs = 300,
            ChaosMs = 12_000,
            Primary = plan.Primary with { ReplicaTimeoutMs = 3000, HeartbeatMs = 250, LeaseMs = 1000, EarlyMs = Ticks.EveryMs / 2 },
            Replica = plan.Replica with { ReplicaTimeoutMs = 3000 },
        }),
        .. ReadLeaseProfiles,
        .. LeasedCacheProfiles,
    ];

    /// <summary>The first name of each profile that has no test of its own.</summary>
    public static IEnumerable<string> WithoutTests =>
        ByName.Where(static profile => !profile.Names.Intersect(WithTests).Any()).Select(static profile => profile.Names[0]);

    /// <summary>The names of the mutants that have a profile.</summary>
    public static IEnumerable<string> Mutants => ByName.SelectMany(static profile => profile.Names).Except(WithTests);

    /// <summary>Applies a mutant's profile to a plan. The plan's parameters are unchanged if the mutant has no profile.</summary>
    public static SimPlan For(string name, SimPlan plan)
    {
        if (name.Split('+') is [ReplicaReads, var other])
            return WithReaders(For(other, plan)) with { FaultProfile = name };
        if (name.Split('+') is [LeasedCaches, var cached])
            return WithHolders(For(cached, plan)) with { FaultProfile = name };
        plan = ByName.FirstOrDefault(profile => profile.Names.Contains(name)).Change?.Invoke(plan) ?? plan;

        // A shard that can never have enough replicas would never become writable.
        int minInSync = Math.Min(plan.Primary.MinInSync, Math.Min(plan.Primary.Replicas, plan.Silos - 1));
        return plan with { FaultProfile = name, Primary = plan.Primary with { MinInSync = minInSync } };
    }
}
