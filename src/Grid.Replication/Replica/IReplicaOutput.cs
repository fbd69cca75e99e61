using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <summary>
/// The effects requested by a <see cref="ShardReplica"/>. The host performs them in call order and must not call back into the state
/// machine from within one.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IReplicaOutput
{
    /// <summary>Sends an attach request to the shard's primary. The host reports <see cref="ShardReplica.OnAttachAnswered"/>.</summary>
    void Attach(AttachRequest request);

    /// <summary>Sends an acknowledgement to the primary. The host may coalesce it with a later one.</summary>
    void Acknowledge(Acknowledgement acknowledgement);

    /// <summary>
    /// Writes and flushes the copy's log now, because the primary is waiting for it. The host then reports
    /// <see cref="ShardReplica.OnPersisted"/>. Does nothing if there is no disk.
    /// </summary>
    void Persist()
    {
    }

    /// <summary>
    /// Creates an empty copy with <paramref name="copyId"/> to load a snapshot into. It does not replace the silo's copy yet.
    /// </summary>
    ShardCopy MakeCopy(Guid copyId);

    /// <summary>
    /// Replaces the silo's copy and frees the old one. The new copy is a loaded one or, with <see cref="LoadMode.Discard"/> and in a
    /// delta sync, a loading one or the empty one after a failed load. The current step continues with the new copy, so the host must hold
    /// its lock from publishing it until the step ends.
    /// </summary>
    void InstallCopy(ShardCopy next, ShardCopy old);

    /// <summary>
    /// Starts a delta sync. The host runs its steps (<c>ShardReplica.ContinueDelta</c>) between other events, and sends its requests to the
    /// primary, with a timeout. Only a host that enables delta syncs needs to implement this method.
    /// </summary>
    void BeginDelta(long attach)
    {
    }

    /// <summary>Returns whether the host has reads for its replicas, so that a read lease is worth its cost.</summary>
    internal bool AreReadsWanted(Instant now) => false;

    /// <summary>Reports that the shard no longer needs this replica. The host frees the copy and deactivates the grain.</summary>
    void Dismiss();

    /// <summary>Reports an event for operators.</summary>
    void Report(ReplicaEvent what, string details);
}

/// <summary>An event that is logged, counted and added to the event log.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ReplicaEvent
{
    /// <summary>The replica sent an attach request.</summary>
    Attaching,

    /// <summary>The replica resumed from its own log position.</summary>
    PartialResync,

    /// <summary>A snapshot began to arrive.</summary>
    LoadBegan,

    /// <summary>A snapshot was loaded.</summary>
    LoadEnded,

    /// <summary>A load without errors was dropped, because another one is starting or the replica is closing.</summary>
    LoadDropped,

    /// <summary>The snapshot's payload was truncated.</summary>
    LoadTruncated,

    /// <summary>A snapshot item failed its checksum, so it was corrupted in transit.</summary>
    LoadDamaged,

    /// <summary>The snapshot's payload was corrupt.</summary>
    LoadCorrupt,

    /// <summary>The snapshot's payload or one of its items has an unsupported version, codec or kind.</summary>
    LoadIncompatible,

    /// <summary>The snapshot's payload exceeds a limit.</summary>
    LoadOverLimit,

    /// <summary>No snapshot data arrived within the replica timeout.</summary>
    LoadStalled,

    /// <summary>The primary sent more mutations than the replica can buffer during a load.</summary>
    LoadOverrun,

    /// <summary>The mutations or their frame are corrupt, although the item's checksum is valid. The replica reattaches.</summary>
    CommandsCorrupt,

    /// <summary>The command stream's frame or one of its items has an unsupported version, codec or kind. The replica reattaches.</summary>
    CommandsIncompatible,

    /// <summary>A command stream item is truncated. The replica reattaches.</summary>
    CommandsTruncated,

    /// <summary>A command stream item exceeds a limit. The replica reattaches.</summary>
    CommandsOverLimit,

    /// <summary>Three payloads in a row were corrupt. The replica requests plaintext until the fault ends.</summary>
    Faulted,

    /// <summary>The fault ended, and the replica advertises its configured capabilities again.</summary>
    FaultEnded,

    /// <summary>The primary closed the link.</summary>
    LinkEnded,

    /// <summary>The settings changed, and the link is being renegotiated.</summary>
    SettingsChanged,

    /// <summary>Items were missing or unexpected. The replica reattaches.</summary>
    Gap,

    /// <summary>A command stream item failed its checksum, so it was corrupted in transit. The replica reattaches.</summary>
    CommandDamaged,

    /// <summary>An uncommitted part of the log was truncated.</summary>
    TailCut,

    /// <summary>The replica began to compare its data with the primary's.</summary>
    DeltaBegan,

    /// <summary>The differences were applied and verified.</summary>
    DeltaEnded,

    /// <summary>A delta sync was interrupted. The replica reattaches.</summary>
    DeltaDropped,

    /// <summary>A delta sync was ended because a full sync is the better choice. The replica requests one.</summary>
    DeltaDeclined,

    /// <summary>A delta sync found a digest that does not match, or a corrupt response. The replica requests a full sync.</summary>
    DeltaFailed,
}

/// <summary>Extension methods for <see cref="ReplicaEvent"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class ReplicaEvents
{
    /// <summary>Returns whether the event is a failed load, as opposed to one that was dropped.</summary>
    public static bool IsFailedLoad(this ReplicaEvent what) => what
        is ReplicaEvent.LoadDamaged
        or ReplicaEvent.LoadTruncated
        or ReplicaEvent.LoadCorrupt
        or ReplicaEvent.LoadIncompatible
        or ReplicaEvent.LoadOverLimit
        or ReplicaEvent.LoadStalled
        or ReplicaEvent.LoadOverrun;
}
