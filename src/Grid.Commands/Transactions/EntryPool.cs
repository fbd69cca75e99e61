namespace Grid.Commands.Transactions;

/// <summary>The closed entries of one <see cref="Transaction"/>, which its next calls reuse.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class EntryPool
{
    /// <summary>The number of entries that are kept between calls.</summary>
    public const int Capacity = 16;

    private readonly Stack<Entry> _closed = new();

    public Entry Rent(Transaction owner) => _closed.TryPop(out Entry? entry) ? entry : new Entry(owner);

    /// <summary>Closes an entry. The caller must not use it again if the pool has kept it.</summary>
    /// <returns>Whether the pool has kept it.</returns>
    public bool Return(Entry entry)
    {
        bool isReused = _closed.Count < Capacity;
        entry.Close(isReused);
        if (isReused)
            _closed.Push(entry);
        return isReused;
    }
}
