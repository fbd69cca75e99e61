using System.Numerics;

namespace Grid.Replication.Regions;

/// <summary>Consecutive ranges of a keyspace's hash space. A range is the hashes that share their top <paramref name="Bits"/> bits.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Bits">From 1 to 40.</param>
/// <param name="First">The value of those bits in the first range.</param>
/// <param name="Count">The number of ranges, at most <see cref="MaxCount"/>.</param>
internal readonly record struct RangePage(string Keyspace, int Bits, long First, int Count)
{
    public const int MaxCount = 2048;

    private const int MaxBits = 40;
    private const int EntriesPerRange = 16;

    public bool IsValid => Bits is >= 1 and <= MaxBits && Count is >= 1 and <= MaxCount && First >= 0 && First <= (1L << Bits) - Count;

    /// <summary>Returns the pages that cover a keyspace, with 8 to 16 entries in a range.</summary>
    public static IEnumerable<RangePage> Cover(string keyspace, long entries)
    {
        int bits = Math.Min(MaxBits, BitOperations.Log2((ulong)entries / EntriesPerRange) + 1);
        for (long first = 0; first < 1L << bits; first += MaxCount)
            yield return new RangePage(keyspace, bits, first, (int)Math.Min(MaxCount, 1L << bits));
    }

    /// <summary>Returns the lowest hash of one of the page's ranges. After the last range of the hash space, that is 0.</summary>
    public ulong FirstHashOf(int range) => (ulong)(First + range) << (64 - Bits);

    public int RangeOf(ulong hash) => (int)((long)(hash >> (64 - Bits)) - First);
}
