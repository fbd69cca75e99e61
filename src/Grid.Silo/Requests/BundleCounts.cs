using System.Runtime.InteropServices;
using Grid.Transport;

namespace Grid.Silo.Requests;

/// <summary>Counts the bundles that a silo receives. Thread-safe, and each lane counts on its own cache line.</summary>
internal sealed class BundleCounts
{
    private readonly Counts[] _lanes = new Counts[Lanes.MaxCount];

    public long Bundles => _lanes.Sum(static lane => lane.Bundles);

    public long Batches => _lanes.Sum(static lane => lane.Batches);

    /// <summary>The bundles that arrived on the direct connections of clients.</summary>
    public long Direct => _lanes.Sum(static lane => lane.Direct);

    /// <param name="batches">The number of batches in the bundle.</param>
    /// <param name="lane">The lane that the connection has named, which can be any number.</param>
    /// <param name="isDirect">Whether it counts in <see cref="Direct"/>.</param>
    public void Add(int batches, int lane = 0, bool isDirect = false)
    {
        ref Counts counts = ref _lanes[(uint)lane % Lanes.MaxCount];
        Interlocked.Increment(ref counts.Bundles);
        Interlocked.Add(ref counts.Batches, batches);
        if (isDirect)
            Interlocked.Increment(ref counts.Direct);
    }

    [StructLayout(LayoutKind.Explicit, Size = 128)]
    private struct Counts
    {
        [FieldOffset(64)]
        public long Bundles;

        [FieldOffset(72)]
        public long Batches;

        [FieldOffset(80)]
        public long Direct;
    }
}
