using System.Globalization;
using System.Runtime.ExceptionServices;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <content>Handles the snapshot stream.</content>
public sealed partial class ShardReplica
{
    private ShardCopy? _loading;
    private long _loadingToken;
    private SnapshotLoad? _load;
    private long _nextChunk;
    private long _pieceAtMs;
    private long _loadedSnapshot;
    private long _failedSnapshot;

    /// <summary>The load in progress, or null if there is none.</summary>
    public SnapshotLoad? Load => _load;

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
            if (_load is null || _loading != Copy)
                return TakeSnapshotItem(item, body, now) ? new SnapshotPiece(_load!) : null;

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
            FailLoad(KindOf(strange.Fault), strange.Message, now);
            return null;
        }
    }

    /// <summary>Handles the result of loading a piece. The load may have been dropped meanwhile.</summary>
    public void EndPiece(SnapshotPiece piece, Instant now)
    {
        ArgumentNullException.ThrowIfNull(piece);
        piece.Dispose();
        if (piece.Of != _load || !Owns())
            return;
        switch (piece.Failure)
        {
            case MalformedException malformed:
                FailLoad(ReplicaEvent.LoadCorrupt, malformed.Message, now);
                break;
            case PayloadException payload:
                FailLoad(KindOf(payload.Fault), payload.Message, now);
                break;
            case { } internalError:
                ExceptionDispatchInfo.Throw(internalError);
                break;
        }
    }

    private void LoadAtOnce(in LinkItem item, ReadOnlySpan<byte> body, ReadOnlySpan<byte> bytes, Instant now)
    {
        if (!TakeSnapshotItem(item, body, now))
            return;
        SnapshotPiece piece = new(_load!);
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
                case LinkItemKind.FullSync when item.Attach == _attach:
                    _receivedAtMs = now.MonotonicMs;
                    BeginLoad(ReadAnnouncement(item, body), now);
                    break;
                case LinkItemKind.SnapshotChunk or LinkItemKind.SnapshotEnd when IsOfThisLoad(item):
                    _receivedAtMs = _pieceAtMs = now.MonotonicMs;
                    return TakePiece(item, body, now);
            }
        }
        catch (MalformedException malformed)
        {
            FailLoad(ReplicaEvent.LoadCorrupt, malformed.Message, now);
        }
        catch (PayloadException payload)
        {
            FailLoad(KindOf(payload.Fault), payload.Message, now);
        }

        return false;
    }

    private static ReplicaEvent KindOf(PayloadFault fault) => fault switch
    {
        PayloadFault.Truncated => ReplicaEvent.LoadTruncated,
        PayloadFault.Corrupt => ReplicaEvent.LoadCorrupt,
        PayloadFault.Incompatible => ReplicaEvent.LoadIncompatible,
        PayloadFault.LimitExceeded => ReplicaEvent.LoadOverLimit,
        _ => throw new ArgumentOutOfRangeException(nameof(fault), fault, "Unknown payload fault."),
    };

    /// <summary>
    /// Diskless pieces are shared by the cohort and have attach number 0. Pieces of a file carry the link's attach number.
    /// </summary>
    private bool IsOfThisLoad(in LinkItem item) => _load?.SnapshotId == item.A && (item.Attach == 0 || item.Attach == _attach);

    private void BeginLoad(SyncAnnouncement announcement, Instant now)
    {
        if (Delta is not null)
            throw new MalformedException($"Snapshot {announcement.SnapshotId:x} was announced during a delta sync.");
        if (_load is not null)
        {
            if (_load.SnapshotId != announcement.SnapshotId)
                throw new MalformedException($"Snapshot {announcement.SnapshotId:x} was announced during the load of {_load.SnapshotId:x}.");
            return;
        }

        Phase = ReplicaPhase.Loading;
        _nextChunk = 1;
        _pieceAtMs = now.MonotonicMs;
        _loading = _output.MakeCopy(_nextCopyId);
        _loadingToken = _loading.TakeOwnership();
        _loading.State = CopyState.Loading;
        _loading.Lineage = announcement.Lineage;
        _loading.Observe(Copy.EpochSeen, Copy.RecordVersionSeen);
        _loading.BeginAt(announcement.BaseOffset, announcement.History);
        if (announcement.IsDelta)
        {
            BeginDelta(announcement, now);
            return;
        }

        _load = new SnapshotLoad(_loading, announcement, _options);
        _output.Report(ReplicaEvent.LoadBegan, $"snapshot {announcement.SnapshotId:x} at {announcement.BaseOffset}, {(!announcement.Compressed ? "plaintext" : announcement.Codec == VcsCodec.Zstd ? "zstd" : "lz4")}");
        if (_options.LoadMode == LoadMode.Discard)
            PutInPlace(_loading, _loadingToken);
    }

    /// <summary>Replaces the silo's copy and frees the old one.</summary>
    private void PutInPlace(ShardCopy next, long token)
    {
        ShardCopy old = Copy;
        Copy = next;
        _ownerToken = token;

        // The new copy's offsets may belong to another lineage.
        _backlogAge = new BacklogAge();
        _obsoleteBacklog = new ObsoleteBacklog();
        _output.InstallCopy(next, old);
    }

    /// <returns>Whether the body must be loaded.</returns>
    private bool TakePiece(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        if (item.Sequence < _nextChunk)
            return false;
        if (item.Sequence > _nextChunk || item.B != _load!.WireBytes)
        {
            FailLoad(
                ReplicaEvent.LoadTruncated,
                $"received snapshot piece {item.Sequence} at byte {item.B}, but expected piece {_nextChunk} at byte {_load!.WireBytes}",
                now);
            return false;
        }

        _nextChunk++;
        if (item.Kind == LinkItemKind.SnapshotChunk)
            return true;

        _load!.Complete(new SpanReader(body).ReadInt64());
        Install(now);
        return false;
    }

    private void Install(Instant now)
    {
        using SnapshotLoad load = _load!;
        _loadedSnapshot = load.SnapshotId;
        _load = null;
        FinishLoad(
            ReplicaEvent.LoadEnded,
            string.Create(CultureInfo.InvariantCulture, $"{load.Entries:N0} entries, {load.WireBytes:N0} bytes on the wire, {load.RawBytes:N0} raw"),
            now);
    }

    /// <summary>Installs the loaded copy and acknowledges the mutations buffered during the load.</summary>
    private void FinishLoad(ReplicaEvent kind, string details, Instant now)
    {
        ShardCopy loaded = _loading!;
        _loading = null;
        loaded.State = CopyState.Complete;
        loaded.Observe(Copy.EpochSeen, Copy.RecordVersionSeen);
        if (loaded != Copy)
            PutInPlace(loaded, _loadingToken);
        BeginToFollow(now);
        EndRow();
        _receivedAtMs = now.MonotonicMs;
        _output.Report(kind, string.Create(CultureInfo.InvariantCulture, $"{details}; {loaded.Log.EndOffset - loaded.Applied:N0} mutations buffered during the load"));
        if (_epoch != 0)
            Advance(_committed, now);
    }

    private void FailLoad(ReplicaEvent kind, string reason, Instant now)
    {
        if (kind is ReplicaEvent.LoadCorrupt or ReplicaEvent.LoadDamaged or ReplicaEvent.LoadIncompatible or ReplicaEvent.LoadOverLimit)
            CountCorrupt(reason, now);
        if (_load is null)
            _output.Report(kind, $"{reason} (before anything was loaded)");
        else if (kind is ReplicaEvent.LoadCorrupt or ReplicaEvent.LoadIncompatible or ReplicaEvent.LoadTruncated)
            _failedSnapshot = _load.SnapshotId;
        DropLoad(reason, kind);
        DetachAndRetry(now);
    }

    /// <summary>
    /// Frees the partly loaded copy. The old copy is unchanged, unless it was discarded, in which case an empty copy with a new id takes
    /// its place.
    /// </summary>
    private void DropLoad(string reason, ReplicaEvent kind = ReplicaEvent.LoadDropped)
    {
        DropDelta(ReplicaEvent.DeltaDropped, reason);
        if (_load is null)
            return;
        _output.Report(kind, $"{reason} (after {_load.WireBytes} bytes, {_load.Entries} entries)");
        SnapshotLoad load = _load;
        _load = null;
        ShardCopy loading = _loading!;
        _loading = null;
        if (loading != Copy)
        {
            // A piece may still be loading. The last holder frees the copy.
            load.Abandon();
            return;
        }

        load.Dispose();
        ReplaceWithEmpty(loading);
    }

    private void ReplaceWithEmpty(ShardCopy loading)
    {
        ShardCopy empty = _output.MakeCopy(_entropy.NextGuid());
        empty.Observe(loading.EpochSeen, loading.RecordVersionSeen);
        PutInPlace(empty, empty.TakeOwnership());
    }
}
