using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Converts between the items of a stream and the shorter ones that its tree stores. This form exists only in memory.</summary>
/// <remarks>
/// <para>
/// An entry's key is shortened by <see cref="StreamKeys"/>. Its value becomes a byte that selects a list of names in the
/// <see cref="StreamDictionary"/>, and then the values as <see cref="StreamFields"/> stores them.
/// </para>
/// <para>A value that is large, malformed or has unknown names is stored as it is. A leading marker gets an <see cref="Escape"/>.</para>
/// </remarks>
internal sealed class StreamCodec
{
    private const byte FirstListMarker = byte.MaxValue + 1 - StreamDictionary.MaxLists;
    private const byte Escape = FirstListMarker - 1;

    /// <summary>A larger value is not worth copying for each read.</summary>
    private const int MaxEncodedBytes = 8 << 10;

    /// <summary>The key and then the value of the last decoded item.</summary>
    private byte[] _decoded = [];
    private byte[] _searchKey = [];

    // The parts of the last encoded item. A length of 0 means that the part is stored as it is.
    private byte[] _key = [];
    private int _keyLength;
    private byte[] _value = [];
    private int _valueLength;
    private byte[] _names = [];
    private int _namesLength;

    public StreamDictionary Dictionary { get; } = new();

    /// <summary>Whether the last encoded item keeps its field names only because the dictionary lacks them.</summary>
    public bool HasUnknownNames { get; private set; }

    /// <summary>The field names of the last encoded item, if <see cref="HasUnknownNames"/> is true.</summary>
    public ReadOnlySpan<byte> Names => _names.AsSpan(0, _namesLength);

    /// <summary>Returns false if the item of an edit is stored as it is. A replacement has no key, so only its value counts.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool MayChange(Item item) => item.Key.IsEmpty ? StartsWithMarker(item.Value) : StreamKeys.IsEncoded(item.Key);

    /// <summary>Returns the stored form of a key that <see cref="StreamKeys.IsEncoded"/>. It is valid until the next call.</summary>
    public ReadOnlySpan<byte> EncodeSearchKey(ReadOnlySpan<byte> key)
    {
        if (key is [(byte)StreamSection.Entry])
            return StreamKeys.StartOfEntries;
        Span<byte> buffer = Reserve(ref _searchKey, key.Length + StreamKeys.MaxGrowth);
        return buffer[..StreamKeys.Encode(key, Dictionary.BaseMs, buffer)];
    }

    /// <summary>Encodes an item that is about to be stored. <see cref="Encoded"/> returns the result.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void Encode(scoped ReadOnlySpan<byte> key, scoped ReadOnlySpan<byte> value)
    {
        HasUnknownNames = false;
        _keyLength = 0;
        _valueLength = 0;
        if (!StreamKeys.IsEncoded(key))
            return;
        bool isEntry = StreamKeys.IsEntry(key);
        ulong timeMs = isEntry ? StreamKeys.TimeOf(key) : 0;
        Dictionary.InitializeBase(timeMs);
        _keyLength = StreamKeys.Encode(key, Dictionary.BaseMs, Reserve(ref _key, key.Length + StreamKeys.MaxGrowth));
        if (isEntry && value.Length <= MaxEncodedBytes && TrySplit(value))
        {
            int list = Dictionary.Use(Names, timeMs);
            HasUnknownNames = list < 0;
            if (!HasUnknownNames)
            {
                _value[0] = (byte)(FirstListMarker + list);
                return;
            }
        }

        _valueLength = 0;
        if (!StartsWithMarker(value))
            return;
        Reserve(ref _value, 1 + value.Length)[0] = Escape;
        value.CopyTo(_value.AsSpan(1));
        _valueLength = 1 + value.Length;
    }

    /// <summary>Returns the stored form of the item that was last passed to <see cref="Encode"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Item Encoded(Item item) =>
        new(_keyLength == 0 ? item.Key : _key.AsSpan(0, _keyLength), _valueLength == 0 ? item.Value : _value.AsSpan(0, _valueLength));

    /// <summary>Encodes serialized items, and adds their field names to the dictionary as far as they fit.</summary>
    public void EncodeAll(ReadOnlySpan<byte> items, PooledBuffer destination)
    {
        for (SpanReader reader = new(items); reader.Remaining > 0;)
        {
            ReadOnlySpan<byte> key = reader.ReadBytes();
            ReadOnlySpan<byte> value = reader.ReadBytes();
            Encode(key, value);
            if (HasUnknownNames && Dictionary.TryAdd(Names, StreamKeys.TimeOf(key)))
                Encode(key, value);
            Item stored = Encoded(new Item(key, value));
            Span<byte> output = destination.GetSpan((2 * BufferFields.VarIntBytesMax) + stored.Key.Length + stored.Value.Length);
            destination.Advance(WriteText(output, WriteText(output, 0, stored.Key), stored.Value));
        }
    }

    /// <summary>Decodes a stored item whose key <see cref="StreamKeys.IsEncoded"/>. The result is valid until the next call.</summary>
    public Item Decode(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        ReadOnlySpan<byte> names = NamesOf(value);
        Span<byte> buffer = Reserve(ref _decoded, DecodingBytes(key, names, value));
        int keyLength = StreamKeys.Decode(key, Dictionary.BaseMs, buffer);
        if (!names.IsEmpty)
            value = buffer.Slice(keyLength, StreamFields.Join(names, value[1..], buffer[keyLength..]));
        else if (StartsWithMarker(value))
            value = value[1..];
        return new Item(buffer[..keyLength], value);
    }

    /// <summary>Serializes the result of <see cref="Decode"/>, without an intermediate copy for an entry that shares its names.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void WriteDecoded(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, PooledBuffer destination)
    {
        const int LengthAt = 1 + StreamLayout.EntryKeyLength;
        ReadOnlySpan<byte> names = NamesOf(value);
        if (names.IsEmpty)
        {
            Decode(key, value).Write(destination);
            return;
        }

        Span<byte> output = destination.GetSpan(DecodingBytes(key, names, value));
        output[0] = (byte)StreamKeys.Decode(key, Dictionary.BaseMs, output[1..]);
        int length = StreamFields.Join(names, value[1..], output[(LengthAt + 1)..]);
        if (length >= 0x80)
            output.Slice(LengthAt + 1, length).CopyTo(output[(LengthAt + BufferFields.VarIntLength(length))..]);
        destination.Advance(BufferFields.WriteVarLong(output, LengthAt, length) + length);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool StartsWithMarker(ReadOnlySpan<byte> value) => value is [>= Escape, ..];

    /// <summary>Returns the buffer size for decoding an item. It includes the bytes that a copy can overwrite after the end.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int DecodingBytes(ReadOnlySpan<byte> key, ReadOnlySpan<byte> names, ReadOnlySpan<byte> value) =>
        key.Length + StreamKeys.MaxGrowth + (names.IsEmpty ? 0 : names.Length + (2 * value.Length) + StreamFields.Padding);

    /// <summary>Writes a text with a length prefix, and returns the position after it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteText(Span<byte> destination, int position, ReadOnlySpan<byte> text)
    {
        position = BufferFields.WriteVarLong(destination, position, text.Length);
        ref byte target = ref MemoryMarshal.GetReference(destination.Slice(position, text.Length));
        ShortCopy.Move(ref MemoryMarshal.GetReference(text), ref target, text.Length);
        return position + text.Length;
    }

    /// <summary>Returns a buffer with undefined contents. It does not keep the array of an unusually large item.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Span<byte> Reserve(ref byte[] buffer, int length)
    {
        if (buffer.Length < length || buffer.Length > 4 * MaxEncodedBytes)
            buffer = new byte[length + Math.Min(length, MaxEncodedBytes)];
        return buffer;
    }

    /// <summary>Returns the padded names that a stored value refers to, or nothing if it has its own.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> NamesOf(scoped ReadOnlySpan<byte> value) =>
        value is [>= FirstListMarker, ..] ? Dictionary.NamesOf(value[0] - FirstListMarker) : default;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TrySplit(ReadOnlySpan<byte> fields)
    {
        Span<byte> names = Reserve(ref _names, fields.Length + StreamFields.Padding);
        Span<byte> values = Reserve(ref _value, 1 + fields.Length + StreamFields.Padding)[1..];
        (_namesLength, int valuesLength) = StreamFields.Split(fields, names, values);
        _valueLength = 1 + valuesLength;
        return _namesLength > 0;
    }
}
