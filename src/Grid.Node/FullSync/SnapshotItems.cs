using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;

namespace Grid.Node.FullSync;

/// <summary>Numbers the items of one snapshot: the pieces from 1, then the end marker. All members share the same bytes.</summary>
/// <param name="snapshotId">The snapshot ID.</param>
/// <param name="epoch">The epoch.</param>
/// <param name="attach">The attach number if the items are for one replica, or 0 for a cohort. A saved snapshot can be sent to a replica
/// again, and leftovers from the earlier transfer must not be mistaken for the new one.</param>
internal sealed class SnapshotItems(long snapshotId, long epoch, long attach = 0)
{
    private long _sequence = 1;

    /// <summary>The payload bytes so far.</summary>
    public long Bytes { get; private set; }

    /// <summary>Turns a chunk with space reserved for the header into an item.</summary>
    public PooledBuffer Piece(PooledBuffer chunk)
    {
        new LinkItem(LinkItemKind.SnapshotChunk, attach, _sequence++, epoch, 0, snapshotId, Bytes, 0).WriteTo(chunk.WritableSpan);
        LinkItem.Seal(chunk);
        Bytes += chunk.Length - LinkItem.HeadLength;
        return chunk;
    }

    /// <summary>Returns an item with a copy of the next bytes of the payload.</summary>
    public PooledBuffer CopiedPiece(ReadOnlySpan<byte> payload)
    {
        PooledBuffer item = PooledBuffer.Rent(LinkItem.HeadLength + payload.Length);
        item.Advance(LinkItem.HeadLength);
        item.Write(payload);
        return Piece(item);
    }

    /// <summary>Returns an empty piece, which serves as a heartbeat.</summary>
    public PooledBuffer Heartbeat() => CopiedPiece([]);

    /// <summary>Returns the end marker, which contains the number of entries.</summary>
    public PooledBuffer End(long entries)
    {
        PooledBuffer item = PooledBuffer.Rent(LinkItem.HeadLength + sizeof(long));
        new LinkItem(LinkItemKind.SnapshotEnd, attach, _sequence, epoch, 0, snapshotId, Bytes, 0).Write(item);
        item.WriteInt64(entries);
        LinkItem.Seal(item);
        return item;
    }
}
