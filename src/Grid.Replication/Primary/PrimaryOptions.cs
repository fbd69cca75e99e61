using System.Collections.ObjectModel;
using Grid.Formats.Operations;
using Grid.Formats.Vcs;
using Grid.Replication.CommandStream;
using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Replication.Log;

namespace Grid.Replication.Primary;

/// <summary>Specifies how a snapshot reaches the replicas.</summary>
public enum SyncTransport
{
    /// <summary>The snapshot is written directly to the cohort's streams.</summary>
    Diskless = 0,

    /// <summary>
    /// The snapshot is written to a file and then streamed. Replicas that arrive during or shortly after the write can join.
    /// </summary>
    Disk = 1,
}

/// <summary>Specifies how to serve a sync window in which some members do not support the configured codec.</summary>
public enum MixedCohort
{
    /// <summary>All members get one plaintext snapshot.</summary>
    And = 0,

    /// <summary>Members that support the codec get a compressed snapshot and the others a plaintext one, in sequence.</summary>
    Split = 1,
}

/// <summary>The settings of a primary. The caller validates them. See the Grid section of the configuration reference.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record PrimaryOptions
{
    /// <summary>The desired number of replicas, from 0 to 6.</summary>
    public int Replicas { get; init; } = 1;

    /// <summary>The number of in-sync replicas required for a replicated write, at most <see cref="Replicas"/>.</summary>
    public int MinInSync { get; init; }

    /// <summary>
    /// The time in milliseconds without an acknowledgement after which a member leaves the in-sync set and its link closes.
    /// </summary>
    public int ReplicaTimeoutMs { get; init; } = 2000;

    /// <summary>The silence in milliseconds that a sync in progress survives, if that exceeds <see cref="ReplicaTimeoutMs"/>.</summary>
    internal int MaxSyncPauseMs { get; init; }

    /// <summary>
    /// The maximum disk lag in milliseconds for the record to list a copy as on disk. After the loss of all silos, the shard recovers only
    /// from such copies.
    /// </summary>
    public int DiskLagMsMax { get; init; } = 10_000;

    /// <summary>The duration of a lease grant in milliseconds. The primary renews it four times per period.</summary>
    public int LeaseMs { get; init; } = 1000;

    /// <summary>Whether the primary grants read leases to the replicas that ask for them.</summary>
    internal bool ReadLeases { get; init; }

    /// <summary>The shortest time in milliseconds for which a change that replicas could miss excludes its keyspace from read leases.</summary>
    internal int ExclusionMs { get; init; } = 60_000;

    /// <summary>The gap between two ticks, in milliseconds, after which the primary assumes that it may have been deposed.</summary>
    internal int PauseMs { get; init; } = int.MaxValue;

    /// <summary>The time in milliseconds that a handover waits for the receiver to be healthy.</summary>
    public int HandOverMs { get; init; } = 2000;

    /// <summary>The time in milliseconds that requests are held while the receiver catches up, before the handover is aborted.</summary>
    public int SealedMs { get; init; } = 250;

    /// <summary>
    /// The idle time in milliseconds after which a link gets a heartbeat. Keep it well below <see cref="ReplicaTimeoutMs"/>.
    /// </summary>
    public int HeartbeatMs { get; init; } = 250;

    /// <summary>How early lease renewals and heartbeats may be sent, so that a slightly early tick still sends them.</summary>
    internal int EarlyMs { get; init; }

    /// <summary>The time in milliseconds after the first full sync request during which other replicas join the same snapshot.</summary>
    public int SyncWindowMs { get; init; } = 200;

    /// <summary>How long a sync window stays open for replicas that are known to be coming, in milliseconds.</summary>
    internal int MaxCohortWaitMs { get; init; }

    /// <summary>The mutation bytes that accumulate before they are sent to a replica that loads a snapshot.</summary>
    internal int LoadingItemBytes { get; init; }

    /// <summary>The number of members that closes the sync window early, or 0 for no limit.</summary>
    public int MaxCohort { get; init; }

    /// <summary>Whether to compress snapshots and command streams for replicas that support it.</summary>
    public bool Compress { get; init; } = true;

    /// <summary>The preferred codec. Replicas that do not support it get LZ4 if they support that.</summary>
    public VcsCodec Codec { get; init; } = VcsCodec.Lz4;

    /// <summary>The item size from which mutations are compressed on a command stream and between zones.</summary>
    internal int PackFromBytes { get; init; } = CommandPacker.PackFrom;

    /// <summary>
    /// The item size from which mutations are compressed on any link. On a fast network, compressing small items accounts for a quarter of
    /// the cost of replicated writes.
    /// </summary>
    internal int BulkFromBytes { get; init; } = CommandPacker.PackFrom;

    /// <summary>Whether <see cref="PackFromBytes"/> also applies to a shared link within a zone.</summary>
    internal bool PacksWithinZone { get; init; }

    /// <summary>Limits the links to which <see cref="PackFromBytes"/> applies, or null for no limit.</summary>
    internal HistoryBudget? HistoryBudget { get; init; }

    /// <summary>The policy for a cohort whose members support different codecs.</summary>
    public MixedCohort MixedCohort { get; init; }

    /// <summary>Whether payloads have their own checksums, in addition to those of the stream items.</summary>
    public bool Checksums { get; init; } = true;

    /// <summary>Whether a replica that supports it receives the snapshot on a separate stream, concurrently with mutations.</summary>
    public bool DualChannel { get; init; } = true;

    /// <summary>Whether snapshots are sent directly or through a file.</summary>
    public SyncTransport Transport { get; init; }

    /// <summary>
    /// The time in milliseconds that a snapshot file is kept for late replicas, or 0 to keep it only while it is being sent.
    /// </summary>
    public int SavedSnapshotMs { get; init; } = 10_000;

    /// <summary>Whether a sync window closes as soon as all of the shard's replicas are waiting, since no other could join.</summary>
    internal bool ClosesCompleteWindow { get; init; }

    /// <summary>The size in bytes of the backlog that is kept for partial resyncs.</summary>
    public long BacklogBytesMax { get; init; } = 16L << 20;

    /// <summary>The silo's budget, from which the backlog can borrow beyond <see cref="BacklogBytesMax"/>.</summary>
    internal BacklogBudget BacklogBudget { get; init; }

    /// <summary>The maximum age of the backlog in milliseconds, or 0 for no limit.</summary>
    public long BacklogMsMax { get; init; } = 3_600_000;

    /// <summary>
    /// The log bytes that a link outside the in-sync set may pin. If it pins more, the link closes and the silo's next attempt gets twice
    /// the budget, up to <see cref="SyncPinBytesMax"/>.
    /// </summary>
    public long SyncPinBytes { get; init; } = 64L << 20;

    /// <summary>The maximum pin budget in bytes. A link that exceeds it cannot keep up.</summary>
    public long SyncPinBytesMax { get; init; } = 1L << 30;

    /// <summary>The maximum size of uncommitted mutations in bytes. Above it, writes wait or are rejected before they are applied.</summary>
    public long UncommittedBytesMax { get; init; } = 64L << 20;

    /// <summary>How long writes wait for a full log whose commit does not advance. After that, they are rejected.</summary>
    internal int MaxLogStallMs { get; init; } = 2000;

    /// <summary>The maximum bytes of overwritten entries that a snapshot may retain before it is aborted.</summary>
    public long SnapshotKeptBytesMax { get; init; } = 256L << 20;

    /// <summary>The maximum mutation bytes in one command stream item. A single mutation always fits.</summary>
    public int ItemBytesMax { get; init; } = 256 << 10;

    /// <summary>The maximum number of items on one link that the stream has not accepted yet.</summary>
    public int ItemsUnsentMax { get; init; } = 4;

    /// <summary>
    /// The maximum bytes on one link that the stream has not accepted yet. Above it nothing is sent, including heartbeats. A single item
    /// always fits. This limit plus the largest item stays well below the stream's capacity.
    /// </summary>
    public long BytesUnsentMax { get; init; } = 4L << 20;

    /// <summary>The maximum key size in bytes.</summary>
    public int KeyBytesMax { get; init; } = 64 << 10;

    /// <summary>The maximum value size in bytes.</summary>
    public int ValueBytesMax { get; init; } = 64 << 20;

    /// <summary>The maximum number of keyspaces in a shard.</summary>
    public int KeyspacesMax { get; init; } = 1024;

    /// <summary>The per-shard limits by keyspace name. A keyspace that is not listed has no limits and no eviction.</summary>
    public IReadOnlyDictionary<string, KeyspaceBounds> Keyspaces { get; init; } = ReadOnlyDictionary<string, KeyspaceBounds>.Empty;

    /// <summary>If set, provides the eviction policy of keyspaces that <see cref="Keyspaces"/> does not list.</summary>
    internal Func<string, KeyspaceBounds?>? DefaultBounds { get; init; }

    /// <summary>The maximum number of clients whose batch order is tracked. Above it, the least recently used client is evicted.</summary>
    public int ClientsMax { get; init; } = 4096;

    /// <summary>
    /// The idle time in milliseconds before a client can be evicted. It must exceed the time that a batch can be in flight, or a batch
    /// could execute twice. New clients are rejected while no client can be evicted.
    /// </summary>
    public int ClientIdleMs { get; init; } = 60_000;

    /// <summary>The maximum number of one client's batches that are buffered after a gap.</summary>
    public int BatchesBehindHoleMax { get; init; } = 64;

    /// <summary>The time in milliseconds that batches wait after a gap before the client is asked to resend.</summary>
    public int HoleWaitMs { get; init; } = 100;

    /// <summary>The maximum number of client sessions. Above it, the session with the oldest last write is evicted.</summary>
    public int SessionsMax { get; init; } = 4096;

    /// <summary>
    /// The maximum number of unsettled operations in one session, at 32 bytes each. Older operations are dropped and can no longer be
    /// retried.
    /// </summary>
    public int SessionEntriesMax { get; init; } = 16_384;

    /// <summary>The maximum number of operations in all sessions. Above it, sessions are evicted.</summary>
    public long SessionEntriesTotalMax { get; init; } = 262_144;

    /// <summary>The number of sessions beyond <see cref="SessionsMax"/> that a shard keeps rather than drop a needed reply.</summary>
    internal int MaxExtraSessions { get; init; } = 4096;

    /// <summary>The same for operations, beyond <see cref="SessionEntriesMax"/> and <see cref="SessionEntriesTotalMax"/>.</summary>
    internal int MaxExtraSessionEntries { get; init; } = 65_536;

    /// <summary>The size of a client's unsettled recorded replies above which only its oldest batch is accepted.</summary>
    internal long MaxSessionReplyBytes { get; init; } = 8 << 20;

    /// <summary>The size of all recorded replies above which the sessions that no client needs are evicted.</summary>
    internal long ShardReplyBytesTarget { get; init; } = 32 << 20;

    /// <summary>The size of all recorded replies above which commands with large replies are rejected.</summary>
    internal long MaxShardReplyBytes { get; init; } = 256 << 20;

    /// <summary>The maximum number of waiting replies. Above it, requests are rejected.</summary>
    public int RepliesWaitingMax { get; init; } = 100_000;

    /// <summary>The keyspaces that clients may cache under leases, or null if there are none.</summary>
    internal IReadOnlySet<string>? LeasedCaches { get; init; }

    /// <summary>The duration of a cache lease, which is also the longest time for which its holder can delay a write.</summary>
    internal int CacheLeaseMs { get; init; } = CacheLease.MaxDurationMs;

    /// <summary>A key that is written more often than once in this time is not cached.</summary>
    internal int CacheWriteIntervalMs { get; init; } = 1000;

    /// <summary>How long a holder gets no cache lease after it has first delayed a write.</summary>
    internal int CacheBarMs { get; init; } = 10_000;

    /// <summary>The settings of delta syncs, or null to offer none.</summary>
    internal DeltaOptions? Delta { get; init; }

    /// <summary>The cluster's format level, which limits what the log may contain.</summary>
    internal int FormatLevel { get; init; } = FormatLevels.Current;

    /// <summary>The number of storage maintenance steps per tick. Each takes less than a microsecond.</summary>
    public int UpkeepSteps { get; init; } = 256;

    /// <summary>The number of entries that one slice of active expiry checks, at about 2 to 10 ns each.</summary>
    public int ExpirySliceEntries { get; init; } = 4096;
}
