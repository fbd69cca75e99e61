using System.Buffers.Binary;
using Grid.Replication.Time;

namespace Grid;

/// <summary>The simulation's only source of randomness (SplitMix64). A seed gives the same sequence on every machine and runtime.</summary>
internal sealed class SimRandom(ulong seed) : IEntropy
{
    private ulong _state = seed;

    public ulong Next()
    {
        ulong z = _state += 0x9E3779B97F4A7C15;
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }

    /// <summary>Returns a number from 0 to <paramref name="bound"/> - 1.</summary>
    public int Below(int bound) => (int)((UInt128)Next() * (ulong)bound >> 64);

    /// <summary>Returns a number in the inclusive range.</summary>
    public int Between(int low, int high) => low + Below(high - low + 1);

    public bool Chance(double probability) => NextFraction() < probability;

    public T Pick<T>(IReadOnlyList<T> items) => items[Below(items.Count)];

    public long NextId() => (long)(Next() | 1);

    public double NextFraction() => (Next() >> 11) * (1.0 / (1UL << 53));

    /// <summary>Fills a buffer, many times faster than a seeded <see cref="Random"/> does.</summary>
    public void Fill(Span<byte> bytes)
    {
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, Next());
        foreach (ref byte rest in bytes)
            rest = (byte)Next();
    }

    public Guid NextGuid()
    {
        Span<byte> bytes = stackalloc byte[16];
        Fill(bytes);
        return new Guid(bytes);
    }
}
