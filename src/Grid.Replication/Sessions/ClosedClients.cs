namespace Grid.Replication.Sessions;

/// <summary>The clients that have closed most recently, in a ring that each copy of the silo reads at its own pace. Thread-safe.</summary>
/// <remarks>A reader that falls behind misses clients, whose sessions then end after their lifetime.</remarks>
internal sealed class ClosedClients
{
    private const int Capacity = 2048;

    private readonly ulong[] _ring = new ulong[Capacity];
    private readonly Lock _lock = new();
    private long _end;

    public void Add(ulong client)
    {
        lock (_lock)
        {
            Volatile.Write(ref _ring[_end % Capacity], client);
            Volatile.Write(ref _end, _end + 1);
        }
    }

    /// <summary>Reads the next client and advances the position. A slot that is overwritten meanwhile also has a closed client.</summary>
    public bool TryRead(ref long position, out ulong client)
    {
        long end = Volatile.Read(ref _end);
        position = Math.Max(position, end - Capacity);
        bool hasMore = position < end;
        client = hasMore ? Volatile.Read(ref _ring[position++ % Capacity]) : 0;
        return hasMore;
    }
}
