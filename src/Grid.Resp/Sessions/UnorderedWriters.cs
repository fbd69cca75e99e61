using Grid.Transport;

namespace Grid.Resp.Sessions;

/// <summary>Counts a port's connections with writes in flight that can take effect in another order than they were sent.</summary>
/// <remarks>Thread-safe. The reading threads count in separate stripes, and a connection leaves the stripe that it has entered.</remarks>
internal sealed class UnorderedWriters
{
    /// <summary>The distance between two counts, and before the first, which gives each its own cache line.</summary>
    private const int Stride = 16;

    private static readonly int Stripes = Lanes.ForCpus(Environment.ProcessorCount).Count;

    private readonly int[] _counts = new int[(Stripes + 1) * Stride];

    /// <summary>False if every connection that was counted before this call has been removed.</summary>
    public bool Exist
    {
        get
        {
            for (int slot = Stride; slot < _counts.Length; slot += Stride)
            {
                if (Volatile.Read(ref _counts[slot]) > 0)
                    return true;
            }

            return false;
        }
    }

    /// <returns>The slot to pass to <see cref="Remove"/>.</returns>
    public int Add()
    {
        int slot = (1 + (Environment.CurrentManagedThreadId % Stripes)) * Stride;
        Interlocked.Increment(ref _counts[slot]);
        return slot;
    }

    public void Remove(int slot) => Interlocked.Decrement(ref _counts[slot]);
}
