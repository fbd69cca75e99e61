using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Reads the time items of a stored collection, if it has the <see cref="ExpiringHashLayout"/>.</summary>
internal static class FieldExpiries
{
    /// <summary>Returns the earliest expiry of a field, or <see cref="long.MaxValue"/> if there is none.</summary>
    public static long Earliest(StoredCollection stored, BlobTable blobs) =>
        stored.Type == ExpiringHashLayout.Type && stored.Count > 0 ? ExpiryAt(stored, blobs, rank: 0) : long.MaxValue;

    /// <summary>Returns whether every field has expired. Only if all fields expire is the first half of the items time items.</summary>
    public static bool HaveAllPassed(StoredCollection stored, BlobTable blobs, long nowMs) =>
        stored.Type == ExpiringHashLayout.Type && stored.Count > 0 && ExpiryAt(stored, blobs, (stored.Count - 1) / 2) <= nowMs;

    private static long ExpiryAt(StoredCollection stored, BlobTable blobs, long rank)
    {
        Item item = stored.IsTree ? new TreeReader(stored.Tree, blobs).At(rank) : PackedAt(stored.PackedItems, rank);
        return ExpiringHashLayout.IsTimeItem(item) ? ExpiringHashLayout.ExpiryOf(item) : long.MaxValue;
    }

    private static Item PackedAt(ReadOnlySpan<byte> packed, long rank)
    {
        SpanReader items = new(packed);
        for (; rank > 0; rank--)
            Item.Read(ref items);
        return Item.Read(ref items);
    }
}
