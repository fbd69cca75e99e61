using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Silo.Hosting;

namespace Grid.Silo;

/// <summary>The settings of a Grid silo, bound to the <c>Grid</c> configuration section and validated at startup.</summary>
public sealed partial class GridOptions
{
    internal const int DefaultSyncWindowMs = 200;

    /// <summary>The maximum number of shards in a cluster.</summary>
    internal const int ShardCountMax = 4096;

    private int? _replicas;
    private int? _minInSync;
    private int? _bootstrapSilos;
    private string? _memoryMax;

    // The configuration binder sets omitted properties to their current values, in declaration order, so the profile must come first.

    /// <summary>The purpose of the cluster. It selects the defaults of other settings, and never changes one that is set explicitly.</summary>
    [Setting(FixedBecause = "its requirements are checked when the silo starts")]
    public GridProfile Profile { get; set; }

    /// <summary>
    /// The number of shards. It is fixed for the lifetime of the cluster; to change it, restore a backup into a new cluster.
    /// </summary>
    [Setting(Least = 1, Most = ShardCountMax, FixedBecause = "it is fixed for the lifetime of the cluster")]
    public int ShardCount { get; set; } = 64;

    /// <summary>
    /// The number of copies of each shard in addition to the primary. With 0, losing a silo loses its shards. The <c>Production</c> profile
    /// selects 2.
    /// </summary>
    [Setting(Least = 0, Most = 6)]
    public int Replicas
    {
        get => _replicas ?? (Profile == GridProfile.Production ? 2 : 1);
        set => _replicas = value;
    }

    /// <summary>
    /// The minimum number of in-sync replicas, not counting the primary, required to accept replicated writes. With 0, losing a silo can
    /// lose acknowledged writes while the primary is the only in-sync copy. The <c>Production</c> profile selects 1 if there are replicas.
    /// </summary>
    [Setting(Least = 0, Most = 6, NotAbove = nameof(Replicas))]
    public int MinInSync
    {
        get => _minInSync ?? (Profile == GridProfile.Production && Replicas > 0 ? 1 : 0);
        set => _minInSync = value;
    }

    /// <summary>
    /// The number of silos that a new cluster waits for before it creates and distributes its shards. The <c>Production</c> profile selects 3.
    /// </summary>
    [Setting(Least = 1, Most = 1000)]
    public int BootstrapSilos
    {
        get => _bootstrapSilos ?? (Profile == GridProfile.Production ? 3 : 1);
        set => _bootstrapSilos = value;
    }

    /// <summary>
    /// The compression of snapshots and command streams. A replica advertises only the codecs that its own setting allows.
    /// </summary>
    [Setting]
    public ReplicationCompression Compression { get; set; } = ReplicationCompression.Lz4;

    /// <summary>
    /// Whether the primary skips compression where it does not pay: for blocks of an LZ4 snapshot, and for small writes within a zone.
    /// </summary>
    [Setting]
    public CompressionEffort CompressionEffort { get; set; }

    /// <summary>How to handle a sync window in which some replicas cannot decode the codec.</summary>
    [Setting]
    public MixedCohort MixedCohort { get; set; }

    /// <summary>Whether payloads have their own checksums, in addition to those of the items that carry them.</summary>
    [Setting]
    public bool Checksums { get; set; } = true;

    /// <summary>Whether a snapshot uses its own stream, concurrently with the mutations, if both sides allow it.</summary>
    [Setting]
    public bool DualChannel { get; set; } = true;

    /// <summary>
    /// Whether the links from and to this silo keep their mutations on the Orleans stream <c>grid-commands</c> after a full sync, instead
    /// of handing off to the link that all shards share. Streams are slower. A link chooses when it attaches.
    /// </summary>
    [Setting]
    public bool ReplicateOverStreams { get; set; }

    /// <summary>Whether snapshots are sent directly to replicas, or first written to a file that late replicas can also use.</summary>
    [Setting]
    public SyncTransport SyncTransport { get; set; }

    /// <summary>
    /// With <see cref="SyncTransport.Disk"/>: the directory for snapshot files. If empty, a directory under the system's temporary
    /// directory is used. Each silo deletes its subdirectory when it stops, and that of a killed silo is deleted after an hour.
    /// </summary>
    [Setting(FixedBecause = "it is read when the silo starts")]
    public string SnapshotDirectory { get; set; } = "";

    /// <summary>With <see cref="SyncTransport.Disk"/>: how long a snapshot file is kept for late replicas, in milliseconds.</summary>
    [Setting(Least = 0, Most = 600_000)]
    public int SavedSnapshotMs { get; set; } = 10_000;

    /// <summary>
    /// Whether a copy that returns after its backlog has passed receives only the differences, if both sides allow it. If false, it gets a
    /// full sync.
    /// </summary>
    [Setting]
    public bool DeltaSync { get; set; } = true;

    /// <summary>What happens to a replica's old data while it loads a snapshot.</summary>
    [Setting]
    public LoadMode LoadMode { get; set; }

    /// <summary>
    /// How long a full sync waits after the first request for more replicas, in milliseconds. Unless this is 0, it waits up to 5 s for a
    /// silo that is joining or has been asked for a replica.
    /// </summary>
    [Setting(Least = 0, Most = 60_000)]
    public int SyncWindowMs { get; set; } = DefaultSyncWindowMs;

    /// <summary>
    /// The maximum number of replicas that share a snapshot. Reaching it closes the sync window early. Replicas that join a saved file are
    /// not counted; each receives it separately, within <see cref="SyncBytesPerSecondMax"/>. 0 = no limit.
    /// </summary>
    [Setting(Least = 0, Most = 1000)]
    public int MaxCohort { get; set; }

    /// <summary>
    /// The maximum number of concurrent full syncs served by a silo's primaries. Other sync windows stay open until a slot is free.
    /// 0 = one for each CPU that the silo may use, from 4 to 16.
    /// </summary>
    [Setting(Least = 0, Most = 64)]
    public int SnapshotsPerSiloMax { get; set; }

    /// <summary>The maximum total rate of a silo's syncs, in bytes per second. 0 = no limit.</summary>
    [Setting(Least = 1 << 20, OrZero = true)]
    public long SyncBytesPerSecondMax { get; set; }

    /// <summary>The size of a snapshot chunk, in bytes. Chunks above 1 MiB travel as Orleans messages, which is slower.</summary>
    [Setting(Least = 128 << 10, Most = 4 << 20)]
    public int SnapshotChunkBytes { get; set; } = 512 << 10;

    /// <summary>
    /// The memory limit for this silo's data: bytes, a size such as <c>8GiB</c>, or a percentage such as <c>80%</c> of the memory available
    /// to .NET (75% of a container's limit, otherwise the machine's memory). It covers entries, indexes, logs and loading copies. At the
    /// limit, keyspaces with an eviction policy evict entries; if there is nothing to evict, writes that need more memory are rejected. If
    /// empty, data is limited only by the memory available to the process. Both profiles select <c>80%</c>, but <c>Cache</c>
    /// selects <c>30%</c> in an application.
    /// </summary>
    [Setting(Amount = true)]
    public string MemoryMax
    {
        get => _memoryMax ?? DefaultMemoryMax;
        set => _memoryMax = value;
    }

    /// <summary>
    /// The space that all backlogs of this silo share, in the notation of <see cref="MemoryMax"/>. Each copy is guaranteed an equal part
    /// per shard, and borrows what other copies do not use. If empty, it is an eighth of <see cref="MemoryMax"/>; if that is empty too, only
    /// <see cref="BacklogBytesMax"/> applies. With a data directory, nearly all of it is on disk instead of in memory.
    /// </summary>
    [Setting(Amount = true)]
    public string MaxBacklogMemory { get; set; } = "";

    /// <summary>
    /// The maximum size of the recent mutations that a copy keeps for replicas, watchers and incremental backups, in bytes. A shard that
    /// has none of these keeps none.
    /// </summary>
    [Setting(Least = 64 << 10, Most = 16L << 30)]
    public long BacklogBytesMax { get; set; } = 16L << 20;

    /// <summary>The maximum age of the mutations kept for partial resyncs, in milliseconds. 0 = no limit.</summary>
    [Setting(Least = 1000, OrZero = true)]
    public long BacklogMsMax { get; set; } = 3_600_000;

    /// <summary>
    /// How many bytes of log a replica may pin while it syncs or catches up. If it needs more, its link ends and the next attempt doubles
    /// the limit, up to <see cref="SyncPinBytesMax"/>.
    /// </summary>
    [Setting(Least = 1 << 20, Most = 64L << 30)]
    public long SyncPinBytes { get; set; } = 64L << 20;

    /// <summary>
    /// The upper limit for <see cref="SyncPinBytes"/>, in bytes. A replica that needs more cannot keep up, which <c>status</c> reports.
    /// </summary>
    [Setting(Most = 64L << 30, NotBelow = nameof(SyncPinBytes))]
    public long SyncPinBytesMax { get; set; } = 1L << 30;

    /// <summary>The maximum size of a shard's uncommitted mutations, in bytes. Further writes wait, and fail if nothing commits for 2 s.</summary>
    [Setting(Least = 1 << 20, Most = 16L << 30)]
    public long UncommittedBytesMax { get; set; } = 64L << 20;

    /// <summary>
    /// The maximum size of the mutations that a replica buffers while it loads a snapshot, in bytes. Further mutations wait in the
    /// primary's log, within SyncPinBytes.
    /// </summary>
    [Setting(Least = 1 << 20, Most = 16L << 30)]
    public long KeptBytesMax { get; set; } = 128L << 20;

    /// <summary>
    /// The maximum memory that a snapshot may use to preserve entries that are written while it runs, in bytes. A snapshot that needs more
    /// is aborted. The retry of a full sync or a checkpoint may also use the size of its shard.
    /// </summary>
    [Setting(Least = 1 << 20, Most = 64L << 30)]
    public long SnapshotKeptBytesMax { get; set; } = 256L << 20;

    /// <summary>
    /// How long a replica may be unresponsive before it leaves the in-sync set and its link ends, in milliseconds. A blocked stream times
    /// out after 125% of this value, and at least 10 s. Both are limited by the Orleans response timeout of 30 s.
    /// </summary>
    [Setting(Least = 200, Most = StreamDeliveryTimeout.ReplicaTimeoutMsMax)]
    public int ReplicaTimeoutMs { get; set; } = 3000;

    /// <summary>
    /// How long a replica requests uncompressed payloads and is reported as faulted after three consecutive corrupt payloads, in
    /// milliseconds from the last one. The fault clears immediately if <see cref="Compression"/> or <see cref="DualChannel"/> changes on
    /// its silo or its copy is dropped.
    /// </summary>
    [Setting(Least = 1000, Most = 86_400_000)]
    public int FaultedMs { get; set; } = 600_000;

    /// <summary>
    /// The duration of the lease that guarantees that a primary is the only one, in milliseconds. It is renewed four times per period.
    /// </summary>
    [Setting(Least = 200, Most = 30_000)]
    public int LeaseMs { get; set; } = 1000;

    /// <summary>
    /// Whether in-sync replicas answer linearizable reads, so that callers read the nearest copy. When the silo of such a replica crashes,
    /// writes wait for its read lease, which lasts 750 ms by default.
    /// </summary>
    [Setting]
    public bool ReplicaReads { get; set; } = true;

    /// <summary>The timeout for polling another silo about its copies, in milliseconds.</summary>
    [Setting(Least = 50, Most = 10_000)]
    public int PollTimeoutMs { get; set; } = 200;

    /// <summary>
    /// The name of the Orleans grain storage for the shard records. Intended for applications that host their own silos; the grid binary
    /// uses the default.
    /// </summary>
    [Setting(Required = true, Remedy = "Specify the name of a grain storage.", FixedBecause = "it is read when the silo starts")]
    public string RecordStorage { get; set; } = GridConstants.RecordStorage;

    /// <summary>The silo's share of copies and primaries, relative to the weights of the other silos.</summary>
    [Setting(Least = 1, Most = 10_000)]
    public int Weight { get; set; } = 100;

    /// <summary>
    /// Whether the silo holds copies and votes on the cluster metadata. If false, it forwards all calls to the other silos, ignores
    /// <see cref="DataDirectory"/> and never bootstraps a cluster, so starting or stopping it moves no data.
    /// </summary>
    [Setting(FixedBecause = "it is read when the silo starts")]
    public bool HoldsData { get; set; } = true;

    /// <summary>
    /// Whether copies and primaries are rebalanced across silos automatically. If false, they move only off draining silos. The setting on
    /// the silo that leads the rebalance applies.
    /// </summary>
    [Setting]
    public bool Rebalance { get; set; } = true;

    /// <summary>
    /// Whether the primaries move to a silo whose Redis port receives most of the cluster's operations, which then needs to forward fewer.
    /// The setting on the silo that leads the rebalance applies.
    /// </summary>
    [Setting]
    public bool PrimaryAffinity { get; set; } = true;

    /// <summary>How long rebalancing waits after the last membership change, in milliseconds.</summary>
    [Setting(Least = 0, Most = 3_600_000)]
    public int RebalanceDelayMs { get; set; } = 5000;

    /// <summary>The maximum number of concurrent shard moves that involve one silo.</summary>
    [Setting(Least = 1, Most = 256)]
    public int MovesMax { get; set; } = 8;

    /// <summary>
    /// How long a stopping silo waits for its shards to move to other silos, in milliseconds. The process manager must allow this time plus
    /// 30 seconds. The silo waits longer while the last copy of a shard is moving. 0 = do not wait.
    /// </summary>
    [Setting(Least = 0, Most = 3_600_000, FixedBecause = "it is read when the silo starts")]
    public int DrainMs { get; set; } = 25_000;
}
