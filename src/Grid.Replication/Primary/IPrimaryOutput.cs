using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Links;
using Grid.Replication.Records;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Replication.Primary;

/// <summary>
/// The effects requested by a <see cref="ShardPrimary"/>. The host performs them in call order and must not call back into the state
/// machine from within one.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IPrimaryOutput
{
    /// <summary>
    /// Sends an item on the command stream to the replica on <paramref name="silo"/>, and takes ownership of the buffer reference. The host
    /// reports <see cref="ShardPrimary.OnSent"/> when the stream accepts the item, or <see cref="ShardPrimary.OnLinkFailed"/>.
    /// </summary>
    void Send(string silo, long attach, PooledBuffer item);

    /// <summary>
    /// Sends the reply to the request identified by <paramref name="token"/>, and takes ownership of the buffer reference.
    /// </summary>
    void Reply(object token, PooledBuffer reply);

    /// <summary>
    /// Writes the shard record by compare-and-set against the previous version. The host reports <see cref="ShardPrimary.OnRecordWritten"/>
    /// only when the outcome is known. At most one write is in flight.
    /// </summary>
    void WriteRecord(ShardRecord record);

    /// <summary>
    /// Requests lease grants from copies (<see cref="Copies.ShardCopy.TryGrant"/>), bypassing the stream queues. The host reports
    /// <see cref="ShardPrimary.OnGranted"/> for each grant. The primary repeats lost requests.
    /// </summary>
    void AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies);

    /// <summary>Requests a sync permit. The host reports <see cref="ShardPrimary.OnSyncPermitted"/> with the same number.</summary>
    /// <param name="request">A new number for each request, because a withdrawn request may already have been granted.</param>
    void RequestSync(long request);

    /// <summary>Releases the sync permit or withdraws the request for one.</summary>
    void ReleaseSync();

    /// <summary>
    /// Starts a snapshot. The host reads slices of <see cref="SnapshotPlan.Scan"/> on the primary's turns, and encodes, writes and sends
    /// them elsewhere. After sending a diskless snapshot, whose announcements are already on the command streams, it reports
    /// <see cref="ShardPrimary.OnSnapshotSent"/> for each member and then <see cref="ShardPrimary.OnSnapshotEnded"/>. An on-disk snapshot
    /// is only written, and is reported with <see cref="ShardPrimary.OnSnapshotSaved"/>.
    /// </summary>
    /// <remarks>
    /// <para>
    /// If the snapshot fails or is cancelled (<see cref="CancelSnapshot"/>), the host reports only
    /// <see cref="ShardPrimary.OnSnapshotEnded"/>, as failed. Some members may already be online, so the state machine decides which links
    /// to close.
    /// </para>
    /// <para>
    /// The host drops a member that delays the others and reports it with <see cref="ShardPrimary.OnMemberFailed"/>. A member whose link is
    /// closed (<see cref="AbandonLink"/>) at any time after this call receives nothing more.
    /// </para>
    /// </remarks>
    void BeginSnapshot(SnapshotPlan plan);

    /// <summary>
    /// Sends a saved snapshot to one member. The host reports <see cref="ShardPrimary.OnSnapshotSent"/> or
    /// <see cref="ShardPrimary.OnMemberFailed"/>. If the link closes (<see cref="AbandonLink"/>), it stops sending and need not report
    /// either. The announcement is already on the command stream, and the host repeats it on the snapshot stream if the member has one.
    /// </summary>
    void SendSnapshot(SavedSnapshot saved, SnapshotMember member);

    /// <summary>
    /// Cancels a snapshot that is no longer needed or uses too much memory, and deletes its file. If it was not yet sent or saved, the host
    /// reports only <see cref="ShardPrimary.OnSnapshotEnded"/>, as failed. Data already sent to members is still delivered.
    /// </summary>
    void CancelSnapshot(long snapshotId);

    /// <summary>
    /// Asks the replica on <paramref name="silo"/> to start and attach, even if it still considers the closed link
    /// <paramref name="endedAttach"/> (0 for none) to be open.
    /// </summary>
    void StartReplica(string silo, long endedAttach);

    /// <summary>
    /// Discards everything queued for <paramref name="silo"/> on its command and snapshot streams, because the link has closed.
    /// </summary>
    void AbandonLink(string silo);

    /// <summary>
    /// Waits until the replica has processed every item on the link's command stream. The host then reports
    /// <c>OnCommandStreamDrained</c> once, or <see cref="ShardPrimary.OnLinkFailed"/>.
    /// </summary>
    /// <remarks>Only a host with a link that all shards share implements this and the next effect.</remarks>
    void DrainCommandStream(string silo, long attach) => throw new NotSupportedException();

    /// <summary>Sends the link's further items on the link that all shards share, instead of on its command stream.</summary>
    void UseSharedLink(string silo, long attach) => throw new NotSupportedException();

    /// <summary>
    /// Reports the end of a handover. If <paramref name="surrendered"/> is true, <paramref name="receiver"/> holds exactly the same data,
    /// every request has been answered, and <see cref="StepDown"/> follows. The host must then have the receiver take over. Otherwise the
    /// primary continues, or steps down for another reason.
    /// </summary>
    void EndHandOver(CopyName receiver, bool surrendered, string details);

    /// <summary>
    /// Writes and flushes the copy's log now, because a reply is waiting for it. The host then reports
    /// <see cref="ShardPrimary.OnPersisted"/>. Does nothing if there is no disk.
    /// </summary>
    void Persist()
    {
    }

    /// <summary>Like <see cref="Persist"/>, but only hands the log to the operating system, and does not wait for a flush.</summary>
    void Append()
    {
    }

    /// <summary>Reports the end of the term. The host stops serving requests and releases the copy.</summary>
    void StepDown(string reason);

    /// <summary>Reports an event for operators.</summary>
    void Report(PrimaryEvent what, string silo, string details);

    /// <summary>Counts a full sync that was needed only because the backlog no longer reaches the replica's position.</summary>
    void CountBacklogMiss()
    {
    }

    /// <summary>Counts the mutations that a link has sent.</summary>
    /// <param name="rawBytes">Their size before compression.</param>
    /// <param name="wireBytes">Their size as sent.</param>
    /// <param name="isCrossZone">Whether the replica is in another zone.</param>
    void CountMutationBytes(long rawBytes, long wireBytes, bool isCrossZone)
    {
    }

    /// <summary>Counts a closed link by reason.</summary>
    void CountLinkEnd(LinkEndReason reason)
    {
    }

    /// <summary>Counts consecutive operations of a request that have the same keyspace, kind and status.</summary>
    /// <param name="token">Identifies the request.</param>
    /// <param name="keyspace">The keyspace, or null if it does not exist in this shard.</param>
    /// <param name="kind">The kind of the operations.</param>
    /// <param name="status">Their result status.</param>
    /// <param name="count">The number of operations.</param>
    void CountOperations(object token, Keyspace? keyspace, OperationKind kind, OperationStatus status, int count)
    {
    }

    /// <summary>Reports that all operations of a request have been executed. The reply may still have to wait.</summary>
    /// <param name="token">Identifies the request.</param>
    /// <param name="offset">The offset of the request's last mutation, or 0 if it caused none.</param>
    void NoteExecuted(object token, long offset)
    {
    }

    /// <summary>Counts an expired entry.</summary>
    void CountExpired(Keyspace keyspace)
    {
    }

    /// <summary>Counts an evicted entry.</summary>
    void CountEvicted(Keyspace keyspace)
    {
    }
}

/// <summary>The reason why a primary closed a link.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum LinkEndReason
{
    /// <summary>The replica attached again.</summary>
    Reattached,

    /// <summary>The replica did not respond within its timeout.</summary>
    Silent,

    /// <summary>The replica's silo is dead.</summary>
    SiloDead,

    /// <summary>A stream failed or stalled for too long.</summary>
    StreamFailed,

    /// <summary>The shard already has enough copies.</summary>
    Surplus,

    /// <summary>The link pinned more of the log than its budget allows.</summary>
    Overrun,

    /// <summary>The link's snapshot was aborted, or could not be written or sent.</summary>
    SnapshotLost,

    /// <summary>A setting that affects the link changed.</summary>
    SettingsChanged,

    /// <summary>The replica acknowledged a mutation that was never sent to it.</summary>
    Misbehaved,
}

/// <summary>An event that is logged, counted and added to the event log.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum PrimaryEvent
{
    /// <summary>The term began.</summary>
    ReignBegan,

    /// <summary>A replica resumed from the backlog.</summary>
    PartialResync,

    /// <summary>A replica cannot resume from the backlog and is waiting for a snapshot. The details give the reason.</summary>
    FullSyncNeeded,

    /// <summary>A sync window closed. The event gives the cohort, the codec and the reason for that codec.</summary>
    WindowClosed,

    /// <summary>A link closed. The details give the reason.</summary>
    LinkEnded,

    /// <summary>The in-sync set changed.</summary>
    InSyncChanged,

    /// <summary>A snapshot was aborted.</summary>
    SnapshotGivenUp,

    /// <summary>A snapshot was written to its file.</summary>
    SnapshotSaved,

    /// <summary>A replica joined an existing on-disk snapshot.</summary>
    SnapshotJoined,

    /// <summary>A link pinned more of the log than its budget allows. The details give the next attempt's budget.</summary>
    PinOverrun,

    /// <summary>A saved snapshot is corrupt or unreadable. Later replicas get a new one.</summary>
    SnapshotSuspect,

    /// <summary>A loading replica's mutation buffer is full. Further mutations wait in the primary's log.</summary>
    KeptFull,

    /// <summary>A link exceeded the maximum budget, so the replica cannot keep up with the writes.</summary>
    CannotKeepUp,

    /// <summary>A replica finished loading and now follows the primary.</summary>
    ReplicaOnline,

    /// <summary>A replica began to compare its data with a snapshot, to receive only the differences.</summary>
    DeltaBegan,

    /// <summary>A replica caught up after its sync, and moved from its command stream to the link that all shards share.</summary>
    HandedOff,

    /// <summary>A link closed before its replica had synced and caught up. The details give the cause.</summary>
    SyncFailed,

    /// <summary>A client that caches under a lease has delayed a write. The event names that client instead of a silo.</summary>
    CacheHolderBarred,
}

/// <summary>Describes one snapshot for one cohort.</summary>
/// <param name="Announcement">The announcement sent to the members.</param>
/// <param name="BaseEpoch">The epoch of the mutation at the base offset.</param>
/// <param name="Sessions">The session table at the base offset, written to the snapshot in
/// <see cref="SnapshotPlan.SessionsField"/>.</param>
/// <param name="Scan">The storage snapshot. The code that executes the plan disposes it.</param>
/// <param name="Members">The cohort.</param>
/// <param name="Transport">Whether the snapshot is sent directly or written to a file first.</param>
/// <param name="Checksums">Whether the payload includes checksums.</param>
/// <param name="Reason">The reason for the choice of codec.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SnapshotPlan(
    SyncAnnouncement Announcement,
    long BaseEpoch,
    FrozenSessions Sessions,
    ShardSnapshot Scan,
    IReadOnlyList<SnapshotMember> Members,
    SyncTransport Transport,
    bool Checksums,
    CodecReason Reason)
{
    /// <summary>The name of the auxiliary field that holds each encoded part of <see cref="Sessions"/>, before the entries.</summary>
    public const string SessionsField = SessionCodec.FieldName;

    /// <summary>The snapshot's random id.</summary>
    public long SnapshotId => Announcement.SnapshotId;
}

/// <summary>The reason why a snapshot is or is not compressed.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum CodecReason
{
    /// <summary>Compressed: compression is on and every member of the cohort can decode it.</summary>
    EveryMemberDecodes,

    /// <summary>Plaintext: compression is off at the primary.</summary>
    CompressionOff,

    /// <summary>Plaintext: at least one member supports only plaintext.</summary>
    MemberCannotDecode,
}

/// <summary>A snapshot whose file is complete.</summary>
/// <param name="Announcement">The announcement sent to its members, including the length.</param>
/// <param name="Entries">The number of entries.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SavedSnapshot(SyncAnnouncement Announcement, long Entries);

/// <summary>A member of a cohort.</summary>
/// <param name="Silo">The replica's silo.</param>
/// <param name="Attach">The link's attach number.</param>
/// <param name="DualChannel">Whether the snapshot uses a separate stream instead of the command stream.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct SnapshotMember(string Silo, long Attach, bool DualChannel);
