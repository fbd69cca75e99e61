using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Replication.Delta;
using Grid.Replication.Links;

namespace Grid.Replication.FullSync;

/// <summary>The primary's side of a delta sync. It converts between link items and the messages of the comparison.</summary>
/// <remarks>Thread-safe, but the steps of a response need the copy's lock.</remarks>
internal sealed class OutgoingDelta(long attach, long epoch, SyncAnnouncement announcement, DeltaSource source)
{
    public DeltaSource Source => source;

    /// <exception cref="MalformedException">The item is corrupt or belongs to another sync.</exception>
    public DeltaResponse BeginResponse(ReadOnlySpan<byte> request)
    {
        LinkItem item = LinkItem.Read(request, out ReadOnlySpan<byte> questions);
        return item.Kind == LinkItemKind.DeltaRequest && item.A == announcement.SnapshotId
            ? source.BeginResponse(questions)
            : throw new MalformedException($"Item {item.Kind} of sync {item.A:x} is not a request of sync {announcement.SnapshotId:x}.");
    }

    /// <summary>Encodes a finished response. The caller owns the buffer.</summary>
    public PooledBuffer ToItem(DeltaResponse response)
    {
        bool isPacked = announcement.Compressed && response.Bytes.Length >= CommandPacker.PackFrom;
        PooledBuffer item = PooledBuffer.Rent(LinkItem.HeadLength + response.Bytes.Length);
        new LinkItem(LinkItemKind.DeltaResponse, attach, 0, epoch, 0, announcement.SnapshotId, isPacked ? 1 : 0, 0).Write(item);
        if (isPacked)
        {
            using CommandPacker packer = new(checksums: true) { Codec = announcement.Codec };
            packer.Pack(response.Bytes, item);
        }
        else
        {
            item.Write(response.Bytes);
        }

        LinkItem.Seal(item);
        return item;
    }
}
