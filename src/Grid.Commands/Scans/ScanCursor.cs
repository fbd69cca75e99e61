using Grid.Commands.Transactions;
using Grid.Storage;

namespace Grid.Commands.Scans;

/// <summary>
/// Converts between a position in a collection and the cursor of <c>HSCAN</c>, <c>SSCAN</c> and <c>ZSCAN</c>. A cursor has 53 bits, because
/// some clients keep it in a double.
/// </summary>
/// <remarks>
/// A scan continues at a key, because inserts and removals shift ranks. The key does not fit in a cursor, so the cursor names one of the
/// <see cref="ScanBookmarks"/>. It consists of a code for the rank (21 bits) and a hash (32 bits) of the next item. Without the bookmark, the
/// scan continues if that item is still at that rank, and otherwise starts again, which repeats elements instead of skipping any.
/// </remarks>
internal static class ScanCursor
{
    private const int HashBits = 32;

    /// <summary>A rank below this is its own code.</summary>
    private const long ExactRanks = 1 << 20;

    /// <summary>Of the higher ranks, only multiples of this have a code.</summary>
    private const long RankStep = 256;

    /// <summary>The codes from this one up to 2^21 are for all other ranks. They hold more bits of the hash instead.</summary>
    private const long FirstHashCode = 3 << 19;
    private const ulong HashCodes = 1 << 19;

    /// <summary>Returns the first rank from <paramref name="rank"/> on at which a page should end.</summary>
    public static long Align(long rank) => rank < ExactRanks ? rank : (rank + RankStep - 1) / RankStep * RankStep;

    /// <summary>Returns the cursor, which is never 0, for a page that ends before an item other than the first.</summary>
    public static long Save(Transaction transaction, Entry entry, Collection items, long rank)
    {
        ReadOnlySpan<byte> key = items[rank].Key;
        long cursor = CursorOf(rank, key);

        // The shortest prefix of the next key that is above the last one returned.
        transaction.Bookmarks.Add(IdOf(entry), cursor, key[..(key.CommonPrefixLength(items[rank - 1].Key) + 1)]);
        return cursor;
    }

    /// <summary>Returns the rank at which a scan of the first <paramref name="length"/> items continues.</summary>
    public static long Resume(Transaction transaction, Entry entry, Collection items, long length, long cursor)
    {
        if (cursor <= 0)
            return 0;
        long code = cursor >> HashBits, rank = code < ExactRanks ? code : ExactRanks + ((code - ExactRanks) * RankStep);
        ulong id = IdOf(entry);
        if (!transaction.Bookmarks.TryTake(id, cursor, out byte[]? key) && !transaction.UsedBookmarks.TryTake(id, cursor, out key))
            return rank < length && CursorOf(rank, items[rank].Key) == cursor ? rank : 0;
        transaction.UsedBookmarks.Add(id, cursor, key);
        items.Find(key, out rank);
        return Math.Min(rank, length);
    }

    /// <summary>The keys of a hash's items change with its layout, so a bookmark is valid for one stored type.</summary>
    private static ulong IdOf(Entry entry) => entry.Hash + (ulong)entry.Type.GetValueOrDefault();

    private static long CursorOf(long rank, ReadOnlySpan<byte> key)
    {
        ulong hash = KeyHash.Compute(key);
        long code = rank < ExactRanks ? rank : ExactRanks + ((rank - ExactRanks) / RankStep);
        if (rank != Align(rank) || code >= FirstHashCode)
            code = FirstHashCode + (long)((hash >> HashBits) % HashCodes);
        return (code << HashBits) | (uint)hash;
    }
}
