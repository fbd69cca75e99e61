using System.Globalization;
using System.Runtime.ExceptionServices;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <content>Handles the events of full syncs and delta syncs.</content>
public sealed partial class ShardReplica
{
    /// <summary>The load in progress, or null if there is none.</summary>
    public SnapshotLoad? Load => _snapshots.Load;

    /// <summary>The delta sync in progress, or null if there is none.</summary>
    internal DeltaLoad? Delta => _deltas.Load;

    /// <summary>Handles an item from the snapshot stream.</summary>
    public void OnSnapshot(ReadOnlySpan<byte> bytes, Instant now)
    {
        if (BeginSnapshotItem(bytes, now) is not { } piece)
            return;
        piece.Load(bytes);
        EndPiece(piece, now);
    }

    /// <summary>
    /// Performs the first half of <see cref="OnSnapshot"/>. If a piece is returned, the caller loads it on any thread while the state
    /// machine continues, and then calls <see cref="EndPiece"/>. Process one item at a time.
    /// </summary>
    /// <returns>The piece to load, or null if there is nothing left to do.</returns>
    public SnapshotPiece? BeginSnapshotItem(ReadOnlySpan<byte> bytes, Instant now)
    {
        if (!Owns() || Phase is not (ReplicaPhase.Attaching or ReplicaPhase.Loading))
            return null;
        try
        {
            LinkItem item = LinkItem.Read(bytes, out ReadOnlySpan<byte> body);
            if (Load is null || !_copies.IsLoadingInPlace)
                return TakeSnapshotItem(item, body, now) ? new SnapshotPiece(Load!) : null;

            // The loading copy is already the silo's copy, so it can be used only under its lock.
            LoadAtOnce(item, body, bytes, now);
            return null;
        }
        catch (MalformedException corrupt)
        {
            FailLoad(ReplicaEvent.LoadDamaged, corrupt.Message, now);
            return null;
        }
        catch (PayloadException strange)
        {
            FailLoad(LinkPayloads.LoadEventOf(strange.Fault), strange.Message, now);
            return null;
        }
    }

    /// <summary>Handles the result of loading a piece. The load may have been dropped meanwhile.</summary>
    public void EndPiece(SnapshotPiece piece, Instant now)
    {
        ArgumentNullException.ThrowIfNull(piece);
        piece.Dispose();
        if (piece.Of != Load || !Owns())
            return;
        switch (piece.Failure)
        {
            case MalformedException malformed:
                FailLoad(ReplicaEvent.LoadCorrupt, malformed.Message, now);
                break;
            case PayloadException payload:
                FailLoad(LinkPayloads.LoadEventOf(payload.Fault), payload.Message, now);
                break;
            case { } internalError:
                ExceptionDispatchInfo.Throw(internalError);
                break;
        }
    }

    /// <summary>Runs one short step of the delta sync that <see cref="IReplicaOutput.BeginDelta"/> has started.</summary>
    /// <param name="attach">The attach number of the sync.</param>
    /// <param name="now">The current time.</param>
    /// <param name="request">A request, if one is due. The host sends it to the primary and reports <see cref="OnDeltaResponse"/>.</param>
    /// <returns>Whether another step can follow immediately. If not, and there is no request, the sync has ended.</returns>
    internal bool ContinueDelta(long attach, Instant now, out PooledBuffer? request)
    {
        request = null;
        if (!Owns() || attach != _link.Attach || Delta is not { IsWaiting: false } delta)
            return false;
        try
        {
            if (delta.Phase == ComparisonPhase.Asking)
                request = delta.NextRequest(_link.Attach, _link.Epoch);
            else if (delta.Phase == ComparisonPhase.Working)
                delta.Compare();
            else if (_deltas.PatchSome() is { } summary)
                FinishLoad(ReplicaEvent.DeltaEnded, summary, now);
        }
        catch (Exception failure) when (failure is DeltaException or MalformedException)
        {
            FailDelta(failure, now);
        }

        return request is null && Delta is not null;
    }

    /// <summary>Handles the response to a request of <see cref="ContinueDelta"/>. It is empty if the call failed or was refused.</summary>
    internal void OnDeltaResponse(long attach, ReadOnlySpan<byte> response, Instant now)
    {
        if (!Owns() || attach != _link.Attach || Delta is not { IsWaiting: true } delta)
            return;
        if (response.IsEmpty)
        {
            DropLoad("the primary did not answer a request");
            DetachAndRetry(now);
            return;
        }

        try
        {
            delta.OnResponse(response);
        }
        catch (Exception failure) when (failure is MalformedException or PayloadException)
        {
            FailDelta(failure, now);
        }
    }

    private void LoadAtOnce(in LinkItem item, ReadOnlySpan<byte> body, ReadOnlySpan<byte> bytes, Instant now)
    {
        if (!TakeSnapshotItem(item, body, now))
            return;
        SnapshotPiece piece = new(Load!);
        piece.Load(bytes);
        EndPiece(piece, now);
    }

    /// <summary>Handles an announcement, piece or end marker from either stream. Items of another snapshot or attach are ignored.</summary>
    /// <returns>Whether the body is a piece that must be loaded now.</returns>
    private bool TakeSnapshotItem(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        if (item.Epoch < Copy.EpochSeen || Phase is not (ReplicaPhase.Attaching or ReplicaPhase.Loading))
            return false;
        try
        {
            switch (item.Kind)
            {
                case LinkItemKind.FullSync when item.Attach == _link.Attach:
                    _link.ReceivedAtMs = now.MonotonicMs;
                    BeginLoad(LinkPayloads.ReadAnnouncement(item, body), now);
                    break;
                case LinkItemKind.SnapshotChunk or LinkItemKind.SnapshotEnd when _snapshots.IsOfThisLoad(item, _link.Attach):
                    _link.ReceivedAtMs = now.MonotonicMs;
                    return TakePiece(item, body, now);
            }
        }
        catch (MalformedException malformed)
        {
            FailLoad(ReplicaEvent.LoadCorrupt, malformed.Message, now);
        }
        catch (PayloadException payload)
        {
            FailLoad(LinkPayloads.LoadEventOf(payload.Fault), payload.Message, now);
        }

        return false;
    }

    private void BeginLoad(SyncAnnouncement announcement, Instant now)
    {
        if (Delta is not null)
            throw new MalformedException($"Snapshot {announcement.SnapshotId:x} was announced during a delta sync.");
        if (Load is not null)
        {
            if (Load.SnapshotId != announcement.SnapshotId)
                throw new MalformedException($"Snapshot {announcement.SnapshotId:x} was announced during the load of {Load.SnapshotId:x}.");
            return;
        }

        Phase = ReplicaPhase.Loading;
        _snapshots.PieceAtMs = now.MonotonicMs;
        _copies.BeginLoading(_link.NextCopyId, announcement);
        if (!announcement.IsDelta)
            _snapshots.Begin(announcement, _options);
        else if (!_deltas.TryBegin(announcement, _link.Attach, _options))
            DetachAndRetry(now);
    }

    /// <returns>Whether the body must be loaded.</returns>
    private bool TakePiece(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        if (!_snapshots.Accept(item, now))
            return false;
        if (item.Kind == LinkItemKind.SnapshotChunk)
            return true;
        using SnapshotLoad load = _snapshots.Complete(body, out string summary);
        _link.LoadedSnapshot = load.SnapshotId;
        FinishLoad(ReplicaEvent.LoadEnded, summary, now);
        return false;
    }

    /// <summary>Installs the loaded copy and acknowledges the mutations buffered during the load.</summary>
    private void FinishLoad(ReplicaEvent kind, string details, Instant now)
    {
        _copies.CompleteLoading();
        BeginToFollow(now);
        _fault.ResetCount();
        _link.ReceivedAtMs = now.MonotonicMs;
        long buffered = Copy.Log.EndOffset - Copy.Applied;
        _output.Report(kind, string.Create(CultureInfo.InvariantCulture, $"{details}; {buffered:N0} mutations buffered during the load"));
        if (_link.Epoch != 0)
            Advance(_link.Committed, now);
    }

    private void FailLoad(ReplicaEvent kind, string reason, Instant now)
    {
        if (kind is ReplicaEvent.LoadCorrupt or ReplicaEvent.LoadDamaged or ReplicaEvent.LoadIncompatible or ReplicaEvent.LoadOverLimit)
            _fault.CountCorrupt(reason, now);
        _snapshots.NoteFailure(kind, reason);
        DropLoad(reason, kind);
        DetachAndRetry(now);
    }

    /// <summary>
    /// Frees the partly loaded copy. The old copy is unchanged, unless it was discarded, in which case an empty copy with a new id takes
    /// its place.
    /// </summary>
    private void DropLoad(string reason, ReplicaEvent kind = ReplicaEvent.LoadDropped)
    {
        _deltas.Drop(ReplicaEvent.DeltaDropped, reason);
        _snapshots.Drop(kind, reason);
    }

    private void FailDelta(Exception failure, Instant now)
    {
        ReplicaEvent kind = failure is DeltaException { IsMismatch: false } ? ReplicaEvent.DeltaDeclined : ReplicaEvent.DeltaFailed;
        _deltas.FallBackToFullSync(kind, failure.Message);
        DetachAndRetry(now);
    }
}
