namespace Grid.Replication.Layout;

/// <summary>A kind of item that <see cref="LayoutBalance"/> distributes over the silos: copies or primaries.</summary>
internal interface ILayoutLoad
{
    /// <summary>Returns the number of items on a silo.</summary>
    int LoadOf(int silo);

    /// <summary>Adds the silos to which a silo can move an item, in ascending order. A silo may be added more than once.</summary>
    /// <param name="from">The silo that gives the item.</param>
    /// <param name="isExcluded">Whether to leave out each silo. It must be true for <paramref name="from"/>.</param>
    /// <param name="targets">An empty list that receives the silos.</param>
    void FindTargets(int from, ReadOnlySpan<bool> isExcluded, List<int> targets);

    /// <summary>Moves the most suitable item to a silo that <see cref="FindTargets"/> has returned.</summary>
    void Move(int from, int to);
}
