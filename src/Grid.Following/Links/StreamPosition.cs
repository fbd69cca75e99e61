using System.Buffers.Binary;

namespace Grid.Following.Links;

/// <summary>A position in a totally ordered stream of commands.</summary>
/// <param name="Offset">The offset up to which the stream is applied.</param>
/// <param name="Context">What else the source needs to resume there, such as its replication ID and the selected database.</param>
internal readonly record struct StreamPosition(long Offset, byte[] Context)
{
    /// <summary>Starts a position with gaps. No source resumes at this offset.</summary>
    private const long GapsMark = long.MinValue;

    private const int RevisionAt = sizeof(long), GapsLengthAt = RevisionAt + sizeof(int), GapsAt = GapsLengthAt + sizeof(int);

    /// <summary>The source's description of the keys that the shard may lack at this offset. It is empty if the shard has all.</summary>
    public ReadOnlyMemory<byte> Gaps { get; init; }

    /// <summary>Counts the batches that have filled gaps at this offset. It is stored only with <see cref="Gaps"/>.</summary>
    public int Revision { get; init; }

    /// <summary>Reads a stored position, which must not be empty.</summary>
    public static StreamPosition Read(ReadOnlySpan<byte> bytes)
    {
        long offset = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        if (offset != GapsMark)
            return new StreamPosition(offset, bytes[sizeof(long)..].ToArray());
        int end = GapsAt + BinaryPrimitives.ReadInt32LittleEndian(bytes[GapsLengthAt..]);
        return Read(bytes[end..]) with
        {
            Gaps = bytes[GapsAt..end].ToArray(),
            Revision = BinaryPrimitives.ReadInt32LittleEndian(bytes[RevisionAt..]),
        };
    }

    public byte[] ToArray()
    {
        int start = Gaps.IsEmpty ? 0 : GapsAt + Gaps.Length;
        byte[] bytes = new byte[start + sizeof(long) + Context.Length];
        if (!Gaps.IsEmpty)
        {
            BinaryPrimitives.WriteInt64LittleEndian(bytes, GapsMark);
            BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(RevisionAt), Revision);
            BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(GapsLengthAt), Gaps.Length);
            Gaps.CopyTo(bytes.AsMemory(GapsAt));
        }

        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(start), Offset);
        Context.CopyTo(bytes, start + sizeof(long));
        return bytes;
    }
}
