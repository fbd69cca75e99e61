using System.Buffers.Binary;
using Grid.Formats.Binary;

namespace Grid.Formats.Collections;

/// <summary>
/// The items of a hash whose fields can expire. Each field has a <em>field item</em>, <c>01 field -> expiry value</c>. One that expires also
/// has a <em>time item</em>, <c>00 expiry field -> (empty)</c>, so the items start with the earliest expiry.
/// </summary>
/// <remarks>
/// An expiry is 8 big-endian bytes of Unix milliseconds, or 0 for never. It is on the same clock as the entry's own expiry. This type of entry
/// needs format level 3.
/// </remarks>
internal static class ExpiringHashLayout
{
    /// <summary>The stored type. It is not a member of the public enumeration, because users see only a hash.</summary>
    public const EntryType Type = (EntryType)6;

    public const int ExpiryBytes = sizeof(long);

    /// <summary>The maximum number of bytes that an item's key adds to the field.</summary>
    public const int MaxPrefixBytes = 1 + ExpiryBytes;

    private const byte TimeTag = 0;
    private const byte FieldTag = 1;

    /// <summary>Returns the type that users see for a stored one.</summary>
    public static EntryType Visible(this EntryType stored) => stored == Type ? EntryType.Hash : stored;

    /// <summary>Writes the key of a field item at the start of <paramref name="destination"/>, and returns it.</summary>
    public static ReadOnlySpan<byte> FieldKey(Span<byte> destination, scoped ReadOnlySpan<byte> field)
    {
        destination[0] = FieldTag;
        field.CopyTo(destination[1..]);
        return destination[..(1 + field.Length)];
    }

    /// <summary>Writes the key of a time item at the start of <paramref name="destination"/>, and returns it.</summary>
    public static ReadOnlySpan<byte> TimeKey(Span<byte> destination, long expiry, scoped ReadOnlySpan<byte> field)
    {
        destination[0] = TimeTag;
        BinaryPrimitives.WriteInt64BigEndian(destination[1..], expiry);
        field.CopyTo(destination[MaxPrefixBytes..]);
        return destination[..(MaxPrefixBytes + field.Length)];
    }

    /// <summary>Builds a field item at the start of <paramref name="destination"/>.</summary>
    public static Item FieldItem(Span<byte> destination, scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value, long expiry)
    {
        Span<byte> stored = destination.Slice(1 + field.Length, ExpiryBytes + value.Length);
        BinaryPrimitives.WriteInt64BigEndian(stored, expiry);
        value.CopyTo(stored[ExpiryBytes..]);
        return new Item(FieldKey(destination, field), stored);
    }

    public static bool IsTimeItem(Item item) => item.Key.Length >= MaxPrefixBytes && item.Key[0] == TimeTag;

    public static bool IsFieldItem(Item item) => item.Key is [FieldTag, ..] && item.Value.Length >= ExpiryBytes;

    /// <summary>Returns the field of either kind of item.</summary>
    public static ReadOnlySpan<byte> FieldOf(Item item) => item.Key[(IsTimeItem(item) ? MaxPrefixBytes : 1)..];

    /// <summary>Returns the expiry of either kind of item.</summary>
    public static long ExpiryOf(Item item) => BinaryPrimitives.ReadInt64BigEndian(IsTimeItem(item) ? item.Key[1..] : item.Value);

    public static bool HasExpired(Item item, long nowMs) => ExpiryOf(item) is not 0 and var expiry && expiry <= nowMs;

    /// <summary>Converts a field item to the item of an ordinary hash.</summary>
    public static Item ToPlain(Item item) => new(item.Key[1..], item.Value[ExpiryBytes..]);

    /// <summary>Returns an expiry on a clock that is <paramref name="aheadMs"/> ahead.</summary>
    public static long Shift(long expiry, long aheadMs) => expiry == 0 ? 0 : (long)Int128.Clamp((Int128)expiry + aheadMs, 1, long.MaxValue);

    /// <summary>Moves every expiry in packed items to a clock that is <paramref name="aheadMs"/> ahead.</summary>
    public static void Shift(Span<byte> packed, long aheadMs)
    {
        for (SpanReader items = new(packed); aheadMs != 0 && items.Remaining > 0;)
        {
            int start = items.Position;
            Item item = Item.Read(ref items);
            int at = IsTimeItem(item) ? start + BufferFields.VarIntLength(item.Key.Length) + 1 : items.Position - item.Value.Length;
            BinaryPrimitives.WriteInt64BigEndian(packed[at..], Shift(ExpiryOf(item), aheadMs));
        }
    }
}
