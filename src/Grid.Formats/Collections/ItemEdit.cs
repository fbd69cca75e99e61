using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Collections;

/// <summary>The type of an <see cref="ItemEdit"/>. The numbers are part of the log format.</summary>
internal enum ItemEditKind : byte
{
    /// <summary>Inserts an item before the one at the rank.</summary>
    Insert = 1,

    /// <summary>Replaces the value of the item at the rank.</summary>
    Replace = 2,

    /// <summary>Removes consecutive items, starting at the rank.</summary>
    Remove = 3,
}

/// <summary>A change to a collection. It addresses items by zero-based rank, so applying it does not depend on the collection's type.</summary>
internal readonly ref struct ItemEdit
{
    // Copying a nested item that was just written would stall the CPU, so its parts are separate fields.
    private readonly ReadOnlySpan<byte> _key;
    private readonly ReadOnlySpan<byte> _value;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ItemEdit(ItemEditKind kind, long rank, long count, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Kind = kind;
        Rank = rank;
        Count = count;
        _key = key;
        _value = value;
    }

    public ItemEditKind Kind { get; }

    public long Rank { get; }

    /// <summary>The number of items to remove.</summary>
    public long Count { get; }

    /// <summary>The item to insert, or the replacement value with an empty key.</summary>
    public Item Item
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new(_key, _value);
    }

    /// <summary>An upper bound on the encoded size, which is exact for an insert.</summary>
    public int MaxLength => 1 + LengthOf(Rank) + (Kind == ItemEditKind.Remove ? LengthOf(Count) : Item.PackedLength);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ItemEdit Insert(long rank, Item item) => new(ItemEditKind.Insert, rank, count: 0, item.Key, item.Value);

    public static ItemEdit Replace(long rank, ReadOnlySpan<byte> value) => new(ItemEditKind.Replace, rank, count: 0, [], value);

    public static ItemEdit Remove(long rank, long count) => new(ItemEditKind.Remove, rank, count, [], []);

    /// <exception cref="MalformedException">The edit is incomplete or of an unknown kind.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ItemEdit Read(scoped ref SpanReader reader)
    {
        var kind = (ItemEditKind)reader.ReadByte();
        long rank = reader.ReadVarLong();
        if (kind is 0 or > ItemEditKind.Remove)
            ThrowUnknown(kind);
        ReadOnlySpan<byte> key = kind == ItemEditKind.Insert ? reader.ReadBytes() : default;
        ReadOnlySpan<byte> value = kind == ItemEditKind.Remove ? default : reader.ReadBytes();
        return new ItemEdit(kind, rank, kind == ItemEditKind.Remove ? reader.ReadVarLong() : 0, key, value);
    }

    /// <summary>Returns whether the edit can be applied to a collection of <paramref name="items"/> items.</summary>
    public bool Fits(long items) => Rank >= 0 && Kind switch
    {
        ItemEditKind.Insert => Rank <= items,
        ItemEditKind.Replace => Rank < items,
        _ => Count > 0 && Count <= items - Rank,
    };

    public void Write(PooledBuffer buffer)
    {
        Span<byte> bytes = buffer.GetSpan(MaxLength);
        bytes[0] = (byte)Kind;
        int at = BufferFields.WriteVarLong(bytes, 1, Rank);
        if (Kind == ItemEditKind.Insert)
            at = BufferFields.WriteBytes(bytes, at, _key);
        buffer.Advance(Kind == ItemEditKind.Remove ? BufferFields.WriteVarLong(bytes, at, Count) : BufferFields.WriteBytes(bytes, at, _value));
    }

    private static void ThrowUnknown(ItemEditKind kind) =>
        throw new MalformedException($"Collection edit kind {(byte)kind} is not known to this version.");

    private static int LengthOf(long number) => 1 + (int)(ulong.Log2((ulong)number) / 7);
}
