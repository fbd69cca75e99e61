using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Formats.Vcs;

namespace Grid.Replication.Links;

/// <summary>
/// The metadata that a replica needs before the first piece of a snapshot and the first mutation after it. It is sent on both the snapshot
/// stream and the command stream, so either stream can be ahead.
/// </summary>
/// <param name="SnapshotId">The snapshot's random id.</param>
/// <param name="BaseOffset">The offset of the last mutation included in the snapshot.</param>
/// <param name="Compressed">Whether the snapshot is a VCS frame.</param>
/// <param name="Lineage">The shard's lineage.</param>
/// <param name="History">The epoch history up to the base offset.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SyncAnnouncement(long SnapshotId, long BaseOffset, bool Compressed, Guid Lineage, IReadOnlyList<EpochStart> History)
{
    /// <summary>The codec of the VCS frame.</summary>
    public VcsCodec Codec { get; init; } = VcsCodec.Lz4;

    /// <summary>The name of the snapshot's codec: zstd, lz4 or none.</summary>
    public string CodecName => !Compressed ? "none" : Codec == VcsCodec.Zstd ? "zstd" : "lz4";

    /// <summary>The payload's size on the wire, or 0 if it is not known in advance.</summary>
    public long Length { get; init; }

    /// <summary>The traits of the command stream. Each link negotiates its own, so they can differ within a cohort.</summary>
    public LinkTraits CommandTraits { get; init; }

    /// <summary>Whether the replica asks for the differences to its own data, instead of receiving the snapshot.</summary>
    internal bool IsDelta { get; init; }

    /// <summary>Encodes the announcement as a link item.</summary>
    public PooledBuffer ToItem(long attach, long sequence, long epoch, long committed)
    {
        PooledBuffer item = PooledBuffer.Rent(LinkItem.HeadLength + 32 + (History.Count * 16));
        LinkTraits packed = Codec == VcsCodec.Zstd ? LinkTraits.PackedSnapshot | LinkTraits.ZstdSnapshot : LinkTraits.PackedSnapshot;
        LinkTraits traits = CommandTraits | (Compressed ? packed : LinkTraits.None) | (IsDelta ? LinkTraits.Delta : LinkTraits.None);
        new LinkItem(LinkItemKind.FullSync, attach, sequence, epoch, committed, SnapshotId, BaseOffset, (long)traits).Write(item);
        item.WriteInt64(Length);
        Lineage.TryWriteBytes(item.GetSpan(16));
        item.Advance(16);
        item.WriteUInt32((uint)History.Count);
        foreach (EpochStart start in History)
        {
            item.WriteInt64(start.Epoch);
            item.WriteInt64(start.FirstOffset);
        }

        LinkItem.Seal(item);
        return item;
    }

    /// <summary>Decodes an announcement from a link item.</summary>
    /// <exception cref="MalformedException">The body is corrupt.</exception>
    public static SyncAnnouncement Read(in LinkItem item, ReadOnlySpan<byte> body)
    {
        SpanReader reader = new(body);
        long length = reader.ReadInt64();
        Guid lineage = new(reader.Read(16));
        uint count = reader.ReadUInt32();
        if (count > reader.Remaining / 16)
            throw new MalformedException($"The history declares {count} epochs, but only {reader.Remaining} bytes remain.");
        EpochStart[] history = new EpochStart[count];
        EpochStart last = default;
        for (int i = 0; i < history.Length; i++)
        {
            EpochStart start = new(reader.ReadInt64(), reader.ReadInt64());
            if (start.Epoch <= last.Epoch || start.FirstOffset <= last.FirstOffset)
                throw new MalformedException($"The history is out of order: {start} follows {last}.");
            history[i] = last = start;
        }

        if (reader.Remaining != 0 || item.B < last.FirstOffset || length < 0)
            throw new MalformedException($"Invalid snapshot announcement: length {length}, base {item.B}, last epoch {last}, {reader.Remaining} extra bytes.");
        LinkTraits traits = (LinkTraits)item.C;
        return new SyncAnnouncement(item.A, item.B, traits.HasFlag(LinkTraits.PackedSnapshot), lineage, history)
        {
            Length = length,
            Codec = traits.HasFlag(LinkTraits.ZstdSnapshot) ? VcsCodec.Zstd : VcsCodec.Lz4,
            IsDelta = traits.HasFlag(LinkTraits.Delta),
            CommandTraits = traits & ~(LinkTraits.PackedSnapshot | LinkTraits.ZstdSnapshot | LinkTraits.Delta),
        };
    }
}
