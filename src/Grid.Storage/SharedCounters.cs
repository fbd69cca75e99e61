using System.Runtime.CompilerServices;

namespace Grid.Storage;

/// <summary>Lazily allocated hit and miss counters for concurrent lookups, striped across cache lines.</summary>
/// <remarks>A mutable struct, which saves each read a cache miss. Do not copy it.</remarks>
internal struct SharedCounters
{
    private const int Stripes = 4;
    private const int StrideLongs = 16;
    private long[]? _counters;

    public readonly long Hits => Sum(0);

    public readonly long Misses => Sum(1);

    public readonly long MemoryBytes => (_counters?.Length ?? 0) * sizeof(long);

    public void Count(bool hit)
    {
        long[] counters = _counters ?? Make();
        int stripe = Environment.CurrentManagedThreadId % Stripes * StrideLongs;
        Interlocked.Increment(ref counters[stripe + (hit ? 0 : 1)]);
    }

    /// <summary>Returns the counts, and resets them.</summary>
    public readonly (long Hits, long Misses) Take()
    {
        (long hits, long misses) = (0, 0);
        for (int at = 0; at < _counters?.Length; at += StrideLongs)
        {
            hits += Interlocked.Exchange(ref _counters[at], 0);
            misses += Interlocked.Exchange(ref _counters[at + 1], 0);
        }

        return (hits, misses);
    }

    public void Add(long hits, long misses)
    {
        long[] counters = _counters ?? Make();
        Interlocked.Add(ref counters[0], hits);
        Interlocked.Add(ref counters[1], misses);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private long[] Make()
    {
        long[] made = new long[Stripes * StrideLongs];
        return Interlocked.CompareExchange(ref _counters, made, null) ?? made;
    }

    private readonly long Sum(int which)
    {
        long sum = 0;
        if (_counters is { } counters)
        {
            for (int stripe = 0; stripe < Stripes; stripe++)
                sum += Volatile.Read(ref counters[(stripe * StrideLongs) + which]);
        }

        return sum;
    }
}
