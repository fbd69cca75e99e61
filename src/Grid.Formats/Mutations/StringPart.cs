using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Mutations;

/// <summary>The new bytes at an offset of a string. A <see cref="KeyChangeKind.Patch"/> is a sequence of these parts.</summary>
/// <remarks>Layout: <c>[offset varint] [length varint] [bytes]</c>. The offset is absolute, so applying a part twice does no harm.</remarks>
internal readonly ref struct StringPart(int offset, ReadOnlySpan<byte> bytes)
{
    public int Offset { get; } = offset;

    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    /// <summary>Returns the length of a string after a patch.</summary>
    /// <exception cref="MalformedException">A part is incomplete, or ends beyond <paramref name="maxLength"/>.</exception>
    public static int LengthAfter(ReadOnlySpan<byte> patch, int length, int maxLength)
    {
        for (SpanReader parts = new(patch); parts.Remaining > 0;)
        {
            StringPart part = Read(ref parts);
            if (part.Offset < 0 || part.Offset > maxLength - part.Bytes.Length)
                throw new MalformedException($"A part at offset {part.Offset} exceeds the maximum size of a string.");
            length = Math.Max(length, part.Offset + part.Bytes.Length);
        }

        return length;
    }

    /// <summary>Applies a patch in place.</summary>
    /// <param name="patch">The parts.</param>
    /// <param name="value">The string, at the length that <see cref="LengthAfter"/> returned.</param>
    /// <param name="oldLength">The length before the patch. The bytes beyond it need not be initialized.</param>
    public static void Apply(ReadOnlySpan<byte> patch, Span<byte> value, int oldLength)
    {
        value[oldLength..].Clear();
        for (SpanReader parts = new(patch); parts.Remaining > 0;)
        {
            StringPart part = Read(ref parts);
            part.Bytes.CopyTo(value[part.Offset..]);
        }
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteVarInt(Offset);
        buffer.WriteBytes(Bytes);
    }

    public static StringPart Read(scoped ref SpanReader reader) => new(reader.ReadVarInt(), reader.ReadBytes());
}
