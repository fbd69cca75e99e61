using System.Globalization;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Replication.Links;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <summary>Receives a replica's snapshots, one at a time, and checks that their pieces arrive in order.</summary>
internal sealed class SnapshotReceiver(ReplicaCopies copies, IReplicaOutput output)
{
    private long _nextChunk;

    /// <summary>The load in progress, or null if there is none.</summary>
    public SnapshotLoad? Load { get; private set; }

    /// <summary>The time of the latest piece, or of the announcement of a sync.</summary>
    public long PieceAtMs { get; set; }

    /// <summary>The id of the last snapshot whose payload was unusable, or 0. The primary must not send its file again.</summary>
    public long FailedSnapshot { get; private set; }

    /// <summary>Starts to load a snapshot into the loading copy.</summary>
    public void Begin(SyncAnnouncement announcement, ReplicaOptions options)
    {
        _nextChunk = 1;
        Load = new SnapshotLoad(copies.Loading!, announcement, options);
        string codec = !announcement.Compressed ? "plaintext" : announcement.Codec == VcsCodec.Zstd ? "zstd" : "lz4";
        output.Report(ReplicaEvent.LoadBegan, $"snapshot {announcement.SnapshotId:x} at {announcement.BaseOffset}, {codec}");
        if (options.LoadMode == LoadMode.Discard)
            copies.PutLoadingInPlace();
    }

    /// <summary>
    /// Diskless pieces are shared by the cohort and have attach number 0. Pieces of a file carry the link's attach number.
    /// </summary>
    public bool IsOfThisLoad(in LinkItem item, long attach) => Load?.SnapshotId == item.A && (item.Attach == 0 || item.Attach == attach);

    /// <summary>Counts a piece or the end marker. Returns false for a duplicate.</summary>
    /// <exception cref="LinkFormatException">An earlier piece is missing.</exception>
    public bool Accept(in LinkItem item, Instant now)
    {
        PieceAtMs = now.MonotonicMs;
        if (item.Sequence < _nextChunk)
            return false;
        if (item.Sequence > _nextChunk || item.B != Load!.WireBytes)
        {
            throw new LinkFormatException(
                PayloadFault.Truncated,
                $"received snapshot piece {item.Sequence} at byte {item.B}, but expected piece {_nextChunk} at byte {Load!.WireBytes}");
        }

        _nextChunk++;
        return true;
    }

    /// <summary>Verifies the snapshot against its end marker, and ends the load. The caller disposes the result.</summary>
    public SnapshotLoad Complete(ReadOnlySpan<byte> endMarker, out string summary)
    {
        SnapshotLoad load = Load!;
        load.Complete(new SpanReader(endMarker).ReadInt64());
        Load = null;
        summary = string.Create(
            CultureInfo.InvariantCulture, $"{load.Entries:N0} entries, {load.WireBytes:N0} bytes on the wire, {load.RawBytes:N0} raw");
        return load;
    }

    /// <summary>Records a failure. <see cref="Drop"/> must follow.</summary>
    public void NoteFailure(ReplicaEvent kind, string reason)
    {
        if (Load is null)
            output.Report(kind, $"{reason} (before anything was loaded)");
        else if (kind is ReplicaEvent.LoadCorrupt or ReplicaEvent.LoadIncompatible or ReplicaEvent.LoadTruncated)
            FailedSnapshot = Load.SnapshotId;
    }

    /// <summary>Ends any load in progress, and frees the partly loaded copy.</summary>
    public void Drop(ReplicaEvent kind, string reason)
    {
        if (Load is not { } load)
            return;
        output.Report(kind, $"{reason} (after {load.WireBytes} bytes, {load.Entries} entries)");
        Load = null;

        // A piece may still be loading into a copy that is not in place. The last holder of the load frees that copy.
        if (copies.IsLoadingInPlace)
            load.Dispose();
        else
            load.Abandon();
        copies.DropLoading();
    }
}
