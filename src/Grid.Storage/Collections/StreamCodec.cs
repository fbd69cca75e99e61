using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Converts between the items of a stream and the shorter ones that its tree stores. This form exists only in memory.</summary>
/// <remarks>
/// <para>
/// An entry's key is shortened by <see cref="StreamKeys"/>. Its value becomes a byte that selects a list of names in the
/// <see cref="StreamDictionary"/>, and then a varint tag and the bytes for each field's value. A tag up to <see cref="MaxNumeralBytes"/> is
/// the size of a number in <see cref="Numerals"/>, and a greater one gives the length of a text.
/// </para>
/// <para>A value that is large, malformed or has unknown names is stored as it is, after <see cref="Escape"/> if it starts with a marker.</para>
/// </remarks>
internal sealed class StreamCodec
{
    private const byte FirstListMarker = byte.MaxValue + 1 - StreamDictionary.MaxLists;
    private const byte Escape = FirstListMarker - 1;
    private const int MaxNumeralBytes = Numerals.MaxLength / 2;
    private const int FirstTextTag = MaxNumeralBytes + 1;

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

    /// <summary>Returns whether the stored form of a value depends on its item's key.</summary>
    public static bool StartsWithMarker(ReadOnlySpan<byte> value) => value is [>= Escape, ..];

    /// <summary>Returns the stored form of a key for a search. It is valid until the next call.</summary>
    public ReadOnlySpan<byte> EncodeSearchKey(ReadOnlySpan<byte> key)
    {
        if (!StreamKeys.IsEncoded(key))
            return key;
        Span<byte> buffer = Reserve(ref _searchKey, key.Length + StreamKeys.MaxGrowth);
        return buffer[..StreamKeys.Encode(key, Dictionary.BaseMs, buffer)];
    }

    /// <summary>Encodes an item that is about to be stored. <see cref="Encoded"/> returns the result.</summary>
    public void Encode(scoped Item item)
    {
        HasUnknownNames = false;
        _keyLength = 0;
        _valueLength = 0;
        if (!StreamKeys.IsEncoded(item.Key))
            return;
        bool isEntry = StreamKeys.IsEntry(item.Key);
        ulong timeMs = isEntry ? StreamKeys.TimeOf(item.Key) : 0;
        Dictionary.InitializeBase(timeMs);
        _keyLength = StreamKeys.Encode(item.Key, Dictionary.BaseMs, Reserve(ref _key, item.Key.Length + StreamKeys.MaxGrowth));
        if (isEntry && item.Value.Length <= MaxEncodedBytes && TrySplit(item.Value))
        {
            int list = Dictionary.Use(Names, timeMs);
            HasUnknownNames = list < 0;
            _value[0] = (byte)(FirstListMarker + list);
            if (!HasUnknownNames)
                return;
        }

        _valueLength = 0;
        if (!StartsWithMarker(item.Value))
            return;
        Reserve(ref _value, 1 + item.Value.Length)[0] = Escape;
        item.Value.CopyTo(_value.AsSpan(1));
        _valueLength = 1 + item.Value.Length;
    }

    /// <summary>Returns the stored form of the item that was last passed to <see cref="Encode"/>.</summary>
    public Item Encoded(Item item) =>
        new(_keyLength == 0 ? item.Key : _key.AsSpan(0, _keyLength), _valueLength == 0 ? item.Value : _value.AsSpan(0, _valueLength));

    /// <summary>Adds an item's field names to the dictionary if they are new and fit. Returns whether it did.</summary>
    public bool AddNames(Item item)
    {
        Encode(item);
        return HasUnknownNames && Dictionary.TryAdd(Names, StreamKeys.TimeOf(item.Key));
    }

    /// <summary>Encodes serialized items, and adds their field names to the dictionary as far as they fit.</summary>
    public void EncodeAll(ReadOnlySpan<byte> items, PooledBuffer destination)
    {
        for (SpanReader reader = new(items); reader.Remaining > 0;)
        {
            Item item = Item.Read(ref reader);
            if (AddNames(item))
                Encode(item);
            Encoded(item).Write(destination);
        }
    }

    /// <summary>Returns the item that a stored one stands for. It is valid until the next call.</summary>
    public Item Decode(Item stored)
    {
        if (!StreamKeys.IsEncoded(stored.Key))
            return stored;
        ReadOnlySpan<byte> value = stored.Value;
        ReadOnlySpan<byte> names = value is [>= FirstListMarker, ..] ? Dictionary.NamesOf(value[0] - FirstListMarker) : default;
        int maxValueLength = names.IsEmpty ? 0 : names.Length + (2 * value.Length);
        Span<byte> buffer = Reserve(ref _decoded, stored.Key.Length + StreamKeys.MaxGrowth + maxValueLength);
        int keyLength = StreamKeys.Decode(stored.Key, Dictionary.BaseMs, buffer);
        if (!names.IsEmpty)
            value = buffer.Slice(keyLength, Join(names, value, buffer[keyLength..]));
        else if (StartsWithMarker(value))
            value = value[1..];
        return new Item(buffer[..keyLength], value);
    }

    /// <summary>Returns a buffer with undefined contents. It does not keep the array of an unusually large item.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Span<byte> Reserve(ref byte[] buffer, int length)
    {
        if (buffer.Length < length || buffer.Length > 4 * MaxEncodedBytes)
            buffer = new byte[length + Math.Min(length, MaxEncodedBytes)];
        return buffer;
    }

    /// <summary>Interleaves padded names with the values after a marker, and returns the length of the result.</summary>
    private static int Join(ReadOnlySpan<byte> names, ReadOnlySpan<byte> values, Span<byte> destination)
    {
        int length = 0;
        SpanReader reader = new(values[1..]);
        while (reader.Remaining > 0)
        {
            int nameBytes = 1 + names[0];
            if (nameBytes <= StreamDictionary.Padding)
                Vector128.Create(names).CopyTo(destination[length..]);
            else
                nameBytes = CopyLongName(names, destination[length..]);
            names = names[nameBytes..];
            length += nameBytes;
            int tag = reader.ReadVarInt();
            if (tag >= FirstTextTag)
            {
                length = BufferFields.WriteBytes(destination, length, reader.Read(tag - FirstTextTag));
                continue;
            }

            int digits = Numerals.Decode(reader.Read(tag), destination[(length + 1)..]).Length;
            destination[length] = (byte)digits;
            length += 1 + digits;
        }

        return length;
    }

    private static int CopyLongName(ReadOnlySpan<byte> names, Span<byte> destination) =>
        BufferFields.WriteBytes(destination, 0, new SpanReader(names).ReadBytes());

    /// <summary>Separates the names and the values of an entry's fields. Returns false if they could not be joined to the same bytes.</summary>
    private bool TrySplit(ReadOnlySpan<byte> fields)
    {
        // A tag can be one byte longer than a length, but each name takes at least one byte.
        Span<byte> names = Reserve(ref _names, fields.Length);
        Span<byte> values = Reserve(ref _value, 1 + fields.Length);
        int namesLength = 0;
        int valuesLength = 1;
        while (!fields.IsEmpty)
        {
            if (!TryReadField(ref fields, out ReadOnlySpan<byte> name) || !TryReadField(ref fields, out ReadOnlySpan<byte> text))
                return false;
            namesLength = BufferFields.WriteBytes(names, namesLength, name);
            if (!text.IsEmpty && Numerals.Fits(text))
            {
                int width = Numerals.WidthOf(text.Length);
                values[valuesLength] = (byte)width;
                Numerals.Encode(text, values.Slice(valuesLength + 1, width));
                valuesLength += 1 + width;
            }
            else
            {
                valuesLength = BufferFields.WriteVarLong(values, valuesLength, FirstTextTag + text.Length);
                text.CopyTo(values[valuesLength..]);
                valuesLength += text.Length;
            }
        }

        _namesLength = namesLength;
        _valueLength = valuesLength;
        return namesLength > 0;
    }

    /// <summary>Reads a name or a value. Returns false unless it is complete and its length has the shortest form, of one or two bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TryReadField(scoped ref ReadOnlySpan<byte> fields, out ReadOnlySpan<byte> text)
    {
        text = default;
        (int start, int length) = fields switch
        {
            [< 0x80 and var low, ..] => (1, (int)low),
            [var low, > 0 and < 0x80 and var high, ..] => (2, (low & 0x7F) | (high << 7)),
            _ => (1, fields.Length),
        };
        if (start + length > fields.Length)
            return false;
        text = fields.Slice(start, length);
        fields = fields[(start + length)..];
        return true;
    }
}
