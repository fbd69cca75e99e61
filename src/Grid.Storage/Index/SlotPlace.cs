namespace Grid.Storage.Index;

/// <summary>The position of an entry or an insertion point in a segment. Valid until the index changes.</summary>
internal unsafe struct SlotPlace(ulong* page, int at, ulong entry)
{
    public readonly ulong* Page = page;
    public readonly int At = at;

    /// <summary>The directory's entry for the segment.</summary>
    public ulong Entry = entry;

    public bool InOverflow;

    public readonly ulong Address => Page[At] & Segment.AddressMask;
}
