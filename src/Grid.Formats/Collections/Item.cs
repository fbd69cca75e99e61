using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Collections;

/// <summary>
/// One element of a stored collection. Every collection is a sequence of items in ascending key order; a list's items have empty keys.
/// </summary>
/// <remarks>Packed layout: <c>[key length varint] [key] [value length varint] [value]</c>.</remarks>
internal readonly ref struct Item(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
{
    /// <summary>The maximum size of a field or member.</summary>
    public const int MaxMemberBytes = 1 << 20;

    /// <summary>The maximum key size: a member and the prefix that a collection type adds to it.</summary>
    public const int MaxKeyBytes = MaxMemberBytes + 16;

    /// <summary>The maximum value size. Any item fits in one snapshot field and in one mutation.</summary>
    public const int MaxValueBytes = 32 << 20;

    public ReadOnlySpan<byte> Key { get; } = key;

    public ReadOnlySpan<byte> Value { get; } = value;

    public int PackedLength
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => (Key.Length | Value.Length) < 0x80
            ? 2 + Key.Length + Value.Length
            : BufferFields.VarIntLength(Key.Length) + Key.Length + BufferFields.VarIntLength(Value.Length) + Value.Length;
    }

    /// <exception cref="MalformedException">The item is incomplete.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Item Read(scoped ref SpanReader reader) => new(reader.ReadBytes(), reader.ReadBytes());

    /// <summary>Writes the packed form at the start of <paramref name="destination"/>.</summary>
    public void Pack(Span<byte> destination) => BufferFields.WriteBytes(destination, BufferFields.WriteBytes(destination, 0, Key), Value);

    /// <summary>Appends the packed form.</summary>
    public void Write(PooledBuffer buffer)
    {
        int length = PackedLength;
        Pack(buffer.GetSpan(length));
        buffer.Advance(length);
    }
}
