using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Checksums;

namespace Grid.Formats.Links;

/// <summary>The type of an item in a command or snapshot stream. The values are part of the wire format; never reuse one.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum LinkItemKind : byte
{
    /// <summary>
    /// Starts a partial resync. <c>A</c> = offset at which the replica's log must end, <c>C</c> = <see cref="LinkTraits"/>.
    /// </summary>
    Continue = 1,

    /// <summary>
    /// Starts a full sync. It is sent on the command stream and on the snapshot stream, if there is one; the first to arrive counts.
    /// <c>A</c> = snapshot ID, <c>B</c> = base offset, <c>C</c> = <see cref="LinkTraits"/>; body = length, lineage and history.
    /// </summary>
    FullSync = 2,

    /// <summary>Mutations of one epoch. <c>A</c> = that epoch, <c>B</c> = first offset, <c>C</c> = count; body = the mutations.</summary>
    Mutations = 3,

    /// <summary>
    /// A heartbeat that requests an acknowledgement, even from a replica that is waiting to sync. <c>A</c> = end of the primary's log,
    /// <c>B</c> = time, on the replica's clock, of the last acknowledgement that the primary received while it held its lease, or 0;
    /// body = a read lease, or nothing.
    /// </summary>
    Heartbeat = 4,

    /// <summary>
    /// A snapshot chunk, sent on the snapshot stream or, with a single channel, on the command stream. The whole cohort receives the same
    /// bytes, so the attach number is 0 and chunks are numbered from 1 within the snapshot. <c>A</c> = snapshot ID, <c>B</c> = payload
    /// offset; body = the chunk.
    /// </summary>
    SnapshotChunk = 5,

    /// <summary>The end of a snapshot. <c>A</c> = snapshot id, <c>B</c> = bytes of the payload; body = number of entries.</summary>
    SnapshotEnd = 6,

    /// <summary>
    /// Compressed <see cref="Mutations"/>. Body = the next bytes of the link's VCS frame, which hold exactly these mutations.
    /// </summary>
    PackedMutations = 7,

    /// <summary>The questions of a replica in a delta sync, sent in a call. <c>A</c> = snapshot ID; body = the questions.</summary>
    DeltaRequest = 16,

    /// <summary>
    /// The result of that call. <c>A</c> = snapshot ID, <c>B</c> = 1 if the body is compressed, and otherwise 0; body = the answers.
    /// </summary>
    DeltaResponse = 17,
}

/// <summary>The features negotiated for a link and announced in its first item. The bits are part of the wire format.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Flags]
public enum LinkTraits : long
{
    /// <summary>No compression.</summary>
    None = 0,

    /// <summary>The snapshot is a VCS frame.</summary>
    PackedSnapshot = 1,

    /// <summary>Mutations can be compressed in one VCS frame that spans the lifetime of the link.</summary>
    PackedCommands = 2,

    /// <summary>
    /// The primary offers command compression. The replica uses this to decide whether a settings change affects the link.
    /// </summary>
    OffersPacking = 4,

    /// <summary>With <see cref="PackedSnapshot"/>: the codec is Zstandard, as the frame also indicates.</summary>
    ZstdSnapshot = 8,

    /// <summary>With <see cref="PackedCommands"/>: the codec is Zstandard.</summary>
    ZstdCommands = 16,

    /// <summary>With <see cref="OffersPacking"/>: the primary offers Zstandard.</summary>
    OffersZstd = 32,

    /// <summary>In a heartbeat: the primary grants read leases to replicas that ask for them.</summary>
    OffersReadLeases = 64,

    /// <summary>No snapshot is sent. The replica asks for the differences between the snapshot and its own data.</summary>
    Delta = 1024,
}

/// <summary>The header of every item that a primary sends to a replica. The replica validates it before reading the body.</summary>
/// <param name="Kind">The item type.</param>
/// <param name="Attach">The number of the attach request that the item belongs to. An item with another number is stale.</param>
/// <param name="Sequence">The item's zero-based position in its stream since the attach. A gap means that items were lost.</param>
/// <param name="Epoch">The sender's epoch.</param>
/// <param name="Committed">The sender's committed offset.</param>
/// <param name="A">See <see cref="LinkItemKind"/>.</param>
/// <param name="B">See <see cref="LinkItemKind"/>.</param>
/// <param name="C">See <see cref="LinkItemKind"/>.</param>
/// <remarks>
/// Layout, little-endian: <c>[version] [kind] [flags] [0] [checksum u32] [attach] [sequence] [epoch] [committed] [A] [B] [C]</c>
/// with 64 bits each, then the body. The checksum covers all other bytes and uses the low 32 bits of XxHash3.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct LinkItem(
    LinkItemKind Kind, long Attach, long Sequence, long Epoch, long Committed, long A, long B, long C)
{
    /// <summary>The version of the layout.</summary>
    public const byte Version = 1;

    /// <summary>The header size, in bytes.</summary>
    public const int HeadLength = 64;

    private const int FlagsOffset = 2;
    private const byte ShouldPersistBit = 1;

    /// <summary>
    /// Whether a caller is waiting for persistence. The replica flushes immediately and then acknowledges.
    /// </summary>
    public bool ShouldPersist { get; init; }

    /// <summary>Writes the header to an empty buffer. The caller appends the body and then calls <see cref="Seal"/>.</summary>
    public void Write(PooledBuffer buffer)
    {
        WriteTo(buffer.GetSpan(HeadLength));
        buffer.Advance(HeadLength);
    }

    /// <summary>
    /// Writes the header to the first <see cref="HeadLength"/> bytes of <paramref name="target"/>, before an existing body. The caller then
    /// calls <see cref="Seal"/>.
    /// </summary>
    public void WriteTo(Span<byte> target)
    {
        Span<byte> head = target[..HeadLength];
        head[0] = Version;
        head[1] = (byte)Kind;
        head[FlagsOffset..8].Clear();
        head[FlagsOffset] = ShouldPersist ? ShouldPersistBit : (byte)0;
        BinaryPrimitives.WriteInt64LittleEndian(head[8..], Attach);
        BinaryPrimitives.WriteInt64LittleEndian(head[16..], Sequence);
        BinaryPrimitives.WriteInt64LittleEndian(head[24..], Epoch);
        BinaryPrimitives.WriteInt64LittleEndian(head[32..], Committed);
        BinaryPrimitives.WriteInt64LittleEndian(head[40..], A);
        BinaryPrimitives.WriteInt64LittleEndian(head[48..], B);
        BinaryPrimitives.WriteInt64LittleEndian(head[56..], C);
    }

    /// <summary>Adds the checksum to a finished item.</summary>
    public static void Seal(PooledBuffer item) =>
        BinaryPrimitives.WriteUInt32LittleEndian(item.WritableSpan[4..], Checksum(item.Span));

    /// <summary>Returns whether an item of this process holds mutations. The item is not validated.</summary>
    internal static bool HasMutations(ReadOnlySpan<byte> item) =>
        item is [_, (byte)LinkItemKind.Mutations or (byte)LinkItemKind.PackedMutations, ..];

    /// <summary>Reads the header and returns the body in <paramref name="body"/>.</summary>
    /// <exception cref="MalformedException">The item is truncated or corrupt.</exception>
    /// <exception cref="LinkFormatException">The item has another layout version.</exception>
    public static LinkItem Read(ReadOnlySpan<byte> item, out ReadOnlySpan<byte> body)
    {
        if (item.Length < HeadLength)
            throw new MalformedException($"A link item of {item.Length} bytes is shorter than its {HeadLength}-byte header.");
        if (BinaryPrimitives.ReadUInt32LittleEndian(item[4..]) != Checksum(item))
            throw new MalformedException("A link item is corrupt: checksum mismatch.");
        if (item[0] != Version)
            throw new LinkFormatException(PayloadFault.Incompatible, $"A link item has layout version {item[0]}; this version reads {Version}. Upgrade the older side.");
        body = item[HeadLength..];
        return new LinkItem(
            (LinkItemKind)item[1],
            BinaryPrimitives.ReadInt64LittleEndian(item[8..]),
            BinaryPrimitives.ReadInt64LittleEndian(item[16..]),
            BinaryPrimitives.ReadInt64LittleEndian(item[24..]),
            BinaryPrimitives.ReadInt64LittleEndian(item[32..]),
            BinaryPrimitives.ReadInt64LittleEndian(item[40..]),
            BinaryPrimitives.ReadInt64LittleEndian(item[48..]),
            BinaryPrimitives.ReadInt64LittleEndian(item[56..]))
        {
            ShouldPersist = (item[FlagsOffset] & ShouldPersistBit) != 0,
        };
    }

    /// <summary>
    /// Computes the checksum. It is the same in every version, so corruption can be distinguished from a version mismatch.
    /// </summary>
    private static uint Checksum(ReadOnlySpan<byte> item) =>
        (uint)Xxh3.Hash(item[8..]) ^ BinaryPrimitives.ReadUInt32LittleEndian(item);
}
