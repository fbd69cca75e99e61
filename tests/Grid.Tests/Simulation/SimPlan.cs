using Grid.Formats.Operations;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Replica;

namespace Grid.Tests.Simulation;

/// <summary>The parameters of one run, derived from the seed: the cluster, its settings and the fault rates.</summary>
internal sealed record SimPlan
{
    public required int Silos { get; init; }

    public required int Shards { get; init; }

    public required int Clients { get; init; }

    /// <summary>The duration of fault injection, in milliseconds of virtual time.</summary>
    public required int ChaosMs { get; init; }

    /// <summary>The virtual time after which the run is canceled, in milliseconds.</summary>
    public long EndMs { get; init; } = long.MaxValue;

    public bool HasShortSessions { get; init; }

    public required PrimaryOptions Primary { get; init; }

    public required ReplicaOptions Replica { get; init; }

    /// <summary>The number of keys per keyspace. It is small so that clients contend.</summary>
    public required int Keys { get; init; }

    public required int ValueBytesMax { get; init; }

    /// <summary>The delay between a client's bursts of calls, in milliseconds.</summary>
    public required int ThinkMs { get; init; }

    /// <summary>Whether most silos prefer Zstandard most of the time.</summary>
    public bool Zstd { get; init; }

    /// <summary>Whether most silos support delta syncs.</summary>
    public bool Delta { get; init; }

    /// <summary>The approximate interval between partitions of a primary that returns afterward, or 0. It needs suspensions.</summary>
    public int DepositionMs { get; init; }

    /// <summary>Whether clients also transfer money and use queues.</summary>
    public bool Commands { get; init; }

    /// <summary>
    /// The fraction of bursts that belong to <see cref="ListWorkload"/>. If it is not 0, the batches of the other workloads cross shards too.
    /// </summary>
    public double Transactions { get; init; }

    /// <summary>
    /// Whether commands travel through the real lines and frames to real replica hosts. The other runs use a <see cref="Pipe"/> and the
    /// bare replica, because only those can lose or corrupt a single item, keep a replaced owner running, and use disks and delta syncs.
    /// </summary>
    public bool HasPairs { get; init; }

    /// <summary>Returns the number of lanes of the silo with an index, in a run with <see cref="HasPairs"/>.</summary>
    public Func<int, int> LanesOf { get; init; } = static _ => 1;

    /// <summary>The time by which an item on a stream is slower than other messages.</summary>
    public int StreamDelayUs { get; init; }

    /// <summary>The mode of the keyspace that has a backing store, or null if there is none.</summary>
    public StoreMode? Store { get; init; }

    /// <summary>Runs before the random faults begin.</summary>
    public Action<World>? Script { get; init; }

    /// <summary>The paths from which each client draws its own.</summary>
    public IReadOnlyList<ClientPath> Paths { get; init; } =
        [ClientPath.GrainCalls, ClientPath.GrainCalls, ClientPath.Bundles, ClientPath.Connections, ClientPath.Connections, ClientPath.InProcess];

    /// <summary>The fraction of bursts that belong to <see cref="OwnKeysWorkload"/>.</summary>
    public double OwnKeys { get; init; }

    /// <summary>The fraction of those calls that have a short timeout. A third as many are canceled.</summary>
    public double ShortTimeouts { get; init; } = 0.3;

    /// <summary>The fraction of procedures that keep their shard busy for a long time.</summary>
    public double LongProcedures { get; init; }

    /// <summary>The fraction of clients whose calls often wait for admission.</summary>
    public double TightClient { get; init; } = 0.1;

    /// <summary>The fraction of clients, apart from the first, that rarely write, so that their reads are direct.</summary>
    public double Readers { get; init; } = 0.2;

    /// <summary>The average time between the pauses and partitions of each holder of a leased cache, or 0 for none.</summary>
    public int HolderFaultMs { get; init; }

    /// <summary>The fraction of writes that only their primary acknowledges.</summary>
    public double PrimaryWrites { get; init; } = 0.15;

    public int CallTimeoutMs { get; init; } = 3000;

    public double ItemLost { get; init; }

    public double ItemCorruption { get; init; }

    public double ItemRepeated { get; init; }

    /// <summary>The fraction of ended links whose last items are still delivered.</summary>
    public double ItemsLeftOver { get; init; }

    /// <summary>The fraction of snapshots that cannot be written to their file.</summary>
    public double DiskFails { get; init; }

    /// <summary>The maximum age of a write before it is flushed, in milliseconds; 0 if the silos have no disks.</summary>
    public int FlushMs { get; init; }

    /// <summary>The interval between power losses of some or all silos, in milliseconds; 0 for none.</summary>
    public int PowerMs { get; init; }

    /// <summary>
    /// The fraction of those losses that only kill the processes, and of disk outages that are full disks. Both keep unflushed writes.
    /// </summary>
    public double KillShare { get; init; }

    /// <summary>The fraction of disk writes that are slow.</summary>
    public double DiskSlow { get; init; }

    /// <summary>The fraction of disk writes that start a temporary disk outage.</summary>
    public double DiskBreaks { get; init; }

    /// <summary>The fraction of copies on disk that are found corrupt.</summary>
    public double DiskCorruption { get; init; }

    /// <summary>The maximum delay until a requester is notified of its sync permit, in microseconds.</summary>
    public int PermitUsMax { get; init; } = 500;

    /// <summary>The fraction of diskless snapshots that fail in transit.</summary>
    public double SendingFails { get; init; }

    /// <summary>The fraction of silos that receive snapshots on a single channel.</summary>
    public double SingleChannelSilo { get; init; }

    /// <summary>The maximum number of concurrent syncs that the primaries of one silo serve.</summary>
    public int PlacesMax { get; init; } = 8;

    public double PayloadCorruption { get; init; }

    public double CallLost { get; init; }

    /// <summary>The fraction of calls that are delayed so long that later calls overtake them.</summary>
    public double CallStuck { get; init; } = 0.01;

    public double RecordSlow { get; init; }

    /// <summary>The maximum duration of one slice of a snapshot scan, in milliseconds.</summary>
    public int SliceMsMax { get; init; } = 4;

    /// <summary>The maximum number of batches that a client has in flight to one shard.</summary>
    public int OutstandingMax { get; init; } = 6;

    /// <summary>The maximum delay of a call, in microseconds. Calls can be reordered within this window.</summary>
    public int CallDelayUsMax { get; init; } = 3000;

    /// <summary>The delay of every message in microseconds, or null for random delays.</summary>
    public int? FixedDelayUs { get; init; }

    /// <summary>Whether the oracle's findings fail the run. It models only the data types and calls of the workloads.</summary>
    public bool HasOracle { get; init; } = true;

    /// <summary>The routing of a run without a backing store.</summary>
    public KeyspaceRouting Routing { get; init; } = KeyspaceRouting.Initial;

    /// <summary>The interval between the nemesis's faults, in milliseconds; 0 for none.</summary>
    public int NemesisMs { get; init; }

    /// <summary>The faults from which the nemesis draws. Some are listed several times, so that they are more frequent.</summary>
    public IReadOnlyList<Fault> Faults { get; init; } =
    [
        .. Enum.GetValues<Fault>().Except([Fault.Delay, Fault.PacketLoss, Fault.Stutter, Fault.Demotion]),
        Fault.Crash, Fault.Freeze, Fault.Cut, Fault.ForceTakeover, Fault.ForceTakeover, Fault.Slow, Fault.Orphan, Fault.Settings,
    ];

    /// <summary>The interval between planned handovers, in milliseconds; 0 leaves them to the nemesis.</summary>
    public int HandOverMs { get; init; }

    /// <summary>The interval between takeovers from a live primary, in milliseconds; 0 leaves them to the nemesis.</summary>
    public int ForcedTakeoverMs { get; init; }

    /// <summary>The interval between network partitions, in milliseconds; 0 leaves them to the nemesis.</summary>
    public int SplitMs { get; init; }

    /// <summary>The silence after which a quorum suspends a silo, in milliseconds; 0 = silos are never suspended.</summary>
    public int SuspendMs { get; init; }

    /// <summary>How much longer a suspended silo may be silent before it is voted dead, in milliseconds.</summary>
    public int MaxPauseMs { get; init; }

    /// <summary>The interval between changes of the desired replica placement, in milliseconds; 0 for none.</summary>
    public int PlacementChangeMs { get; init; }

    /// <summary>The interval between losses of all in-sync copies of a shard, in milliseconds; 0 for none.</summary>
    public int LossMs { get; init; }

    /// <summary>The fraction of those losses in which an isolated primary survives alone and keeps serving.</summary>
    public double LossAlone { get; init; } = 1 / 3.0;

    /// <summary>
    /// The fraction of those losses that are only apparent: an up-to-date member responds but cannot take over for a while.
    /// </summary>
    public double LossSeeming { get; init; }

    /// <summary>Whether idle copies are ticked less often.</summary>
    public bool CopiesRest { get; init; }

    /// <summary>The interval between silo shutdowns, in milliseconds; 0 for none.</summary>
    public int LeaveMs { get; init; }

    /// <summary>The probability that a silo is slow.</summary>
    public double SlowSilo { get; init; }

    /// <summary>The fraction of silos that cannot decode LZ4.</summary>
    public double PlainSilo { get; init; }

    /// <summary>The fraction of silos whose primaries have different settings from the rest.</summary>
    public double OddSilo { get; init; }

    /// <summary>
    /// The interval, in milliseconds, between attempts to lose a shard's first primary before it has a replica. If it is not 0, the first
    /// primary is also recorded as having no writes.
    /// </summary>
    public int BootstrapMs { get; init; }

    /// <summary>The name of the mutant whose profile (fault profile) this plan uses, if any.</summary>
    public string FaultProfile { get; init; } = "";

    /// <summary>The deliberate bugs to inject into the runtime around the core.</summary>
    public RuntimeBug Broken { get; init; }

    /// <summary>Whether no fault can delay a lease grant.</summary>
    public bool IsReliable { get; init; }

    public static SimPlan Draw(SimRandom random)
    {
        int silos = random.Between(2, 5);
        int replicas = random.Between(1, Math.Min(3, silos - 1));
        int timeout = random.Between(400, 1500);
        bool large = random.Chance(0.35);
        bool tight = random.Chance(0.5);
        return new SimPlan
        {
            Silos = silos,
            Shards = random.Chance(0.04) ? random.Between(8, 16) : random.Between(1, 3),
            Clients = random.Between(1, 4),
            ChaosMs = random.Between(1500, 6000),
            Keys = random.Between(3, large ? 80 : 25),
            ValueBytesMax = large ? random.Between(500, 6000) : random.Between(8, 300),
            ThinkMs = random.Between(2, 30),
            ItemLost = Some(random, 0.01),
            ItemCorruption = Some(random, 0.005),
            ItemRepeated = Some(random, 0.01),
            ItemsLeftOver = Some(random, 1),
            PayloadCorruption = Some(random, 0.2),
            CallLost = Some(random, 0.03),
            CallStuck = random.Chance(0.8) ? 0.01 : 0.1,
            SliceMsMax = random.Chance(0.85) ? 4 : random.Between(10, 100),
            OutstandingMax = random.Chance(0.9) ? 6 : 24,
            RecordSlow = Some(random, 0.3),
            CallDelayUsMax = random.Between(200, 8000),
            NemesisMs = random.Chance(0.85) ? random.Between(150, 1200) : 0,
            HandOverMs = random.Chance(0.25) ? random.Between(80, 800) : 0,
            SlowSilo = Some(random, 0.3),
            PlainSilo = Some(random, 0.5),
            OddSilo = Some(random, 0.5),
            SingleChannelSilo = Some(random, 0.5),
            DiskFails = Some(random, 0.3),
            PlacesMax = random.Chance(0.6) ? 8 : random.Between(1, 2),
            Primary = new PrimaryOptions
            {
                Replicas = replicas,
                MinInSync = random.Chance(0.5) ? 0 : random.Between(1, replicas),
                ReplicaTimeoutMs = timeout,
                HeartbeatMs = timeout / 5,
                SyncWindowMs = random.Between(20, 250),
                ClosesCompleteWindow = timeout % 2 == 0,
                MaxCohort = random.Chance(0.7) ? 0 : random.Between(1, 2),
                Compress = random.Chance(0.8),
                BacklogBytesMax = tight ? 16 << 10 : 1 << 20,
                UncommittedBytesMax = tight ? 96 << 10 : 4 << 20,

                // The oracle checks a rejection against the log at the write's arrival. A test of its own lets writes wait.
                MaxLogStallMs = 0,
                SnapshotKeptBytesMax = tight && random.Chance(0.5) ? random.Between(16, 64) << 10 : 64 << 20,
                ItemBytesMax = random.Chance(0.5) ? 2048 : 256 << 10,
                BytesUnsentMax = tight ? 6 << 10 : 4 << 20,
                MixedCohort = random.Chance(0.4) ? MixedCohort.Split : MixedCohort.And,
                DualChannel = random.Chance(0.8),
                Transport = random.Chance(0.4) ? SyncTransport.Disk : SyncTransport.Diskless,
                SavedSnapshotMs = random.Chance(0.3) ? 0 : random.Between(100, 3000),
                Checksums = random.Chance(0.85),
                LeaseMs = random.Between(200, 1200),
                BacklogMsMax = random.Chance(0.3) ? random.Between(200, 2000) : 3_600_000,
                SyncPinBytes = tight ? random.Between(8, 64) << 10 : 64 << 20,
                SyncPinBytesMax = tight ? 256 << 10 : 256 << 20,
                HoleWaitMs = random.Between(20, 150),
                BatchesBehindHoleMax = random.Chance(0.3) ? random.Between(1, 4) : 64,
                ClientsMax = random.Chance(0.15) ? random.Between(1, 3) : 4096,

                // Longer than any call can be in flight, and short enough for the place of a dead client to become free.
                ClientIdleMs = 15_000,
                SessionsMax = random.Chance(0.2) ? random.Between(1, 2) : 4096,
                SessionEntriesMax = random.Chance(0.1) ? random.Between(2, 8) : 16_384,
                SessionEntriesTotalMax = random.Chance(0.1) ? random.Between(4, 24) : 262_144,
                RepliesWaitingMax = random.Chance(0.15) ? random.Between(3, 12) : 100_000,
                ExpirySliceEntries = 64,
            },
            Replica = new ReplicaOptions
            {
                BacklogBytesMax = tight ? 16 << 10 : 1 << 20,
                LoadMode = random.Chance(0.4) ? LoadMode.Discard : LoadMode.Swap,
                KeptBytesMax = random.Chance(0.3) ? 2 << 10 : 16 << 20,
                ReplicaTimeoutMs = timeout,
                BackoffMs = 20,
                MinAppliedTogether = tight ? 1 : 4,
                BackoffMaxMs = 500,
                FaultedMs = 2000,
            },
            OwnKeys = Some(random, 0.7),
            LongProcedures = Some(random, 0.1),
            SendingFails = Some(random, 0.2),
            PermitUsMax = random.Chance(0.8) ? 500 : random.Between(500, 200_000),
        };
    }

    private static double Some(SimRandom random, double most) => random.Chance(0.5) ? 0 : random.NextFraction() * most;
}
