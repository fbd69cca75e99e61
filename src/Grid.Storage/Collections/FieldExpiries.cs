using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Reads the time items of a stored collection, if it has the <see cref="ExpiringHashLayout"/>.</summary>
internal static class FieldExpiries
{
    /// <summary>Returns the earliest expiry of a field, or <see cref="long.MaxValue"/> if there is none.</summary>
    public static long Earliest(StoredCollection stored, NodeHeap nodes) =>
        stored.Type == ExpiringHashLayout.Type && stored.Count > 0 ? ExpiryAt(stored, nodes, rank: 0) : long.MaxValue;

    /// <summary>Returns whether every field has expired. Only if all fields expire is the first half of the items time items.</summary>
    public static bool HaveAllPassed(StoredCollection stored, NodeHeap nodes, long nowMs) =>
        stored.Type == ExpiringHashLayout.Type && stored.Count > 0 && ExpiryAt(stored, nodes, (stored.Count - 1) / 2) <= nowMs;

    private static long ExpiryAt(StoredCollection stored, NodeHeap nodes, long rank)
    {
        // The tags of the keys are not numerals, so a packed key is stored as it is.
        Item item = stored.IsTree ? new TreeReader(stored.Tree, nodes).At(rank) : new Item(stored.Keys[(int)rank], []);
        return ExpiringHashLayout.IsTimeItem(item) ? ExpiringHashLayout.ExpiryOf(item) : long.MaxValue;
    }
}
