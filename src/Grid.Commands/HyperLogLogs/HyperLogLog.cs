using System.Buffers.Binary;
using System.Numerics;

namespace Grid.Commands.HyperLogLogs;

/// <summary>The HyperLogLog algorithm, with the hash function and the parameters of Redis, so that their registers can be merged.</summary>
internal static class HyperLogLog
{
    public const int Registers = 1 << IndexBits;

    private const int IndexBits = 14;
    private const int RunBits = 64 - IndexBits;

    /// <summary>Returns the register of an element, and the value that the register must have at least.</summary>
    public static (int Index, byte Value) Observe(ReadOnlySpan<byte> element)
    {
        ulong hash = MurmurHash64A(element);
        return ((int)(hash % Registers), (byte)(1 + BitOperations.TrailingZeroCount((hash >> IndexBits) | (1UL << RunBits))));
    }

    /// <summary>Estimates the number of distinct elements with Ertl's improved estimator, which needs no bias correction.</summary>
    public static long Estimate(ReadOnlySpan<byte> registers)
    {
        const double Alpha = 0.7213475204444817, Count = Registers;
        Span<int> histogram = stackalloc int[64];
        CountValues(registers, histogram);
        double sum = Count * Tau((Count - histogram[RunBits + 1]) / Count);
        for (int value = RunBits; value >= 1; value--)
            sum = (sum + histogram[value]) / 2;
        sum += Count * Sigma(histogram[0] / Count);
        return (long)Math.Round(Alpha * Count * Count / sum, MidpointRounding.AwayFromZero);
    }

    /// <summary>The registers have few distinct values, so a vectorized pass for each is faster than one scalar pass.</summary>
    private static void CountValues(ReadOnlySpan<byte> registers, Span<int> histogram)
    {
        histogram.Clear();
        for (int value = 0, left = registers.Length; left > 0; value++)
            left -= histogram[value] = registers.Count((byte)value);
    }

    /// <summary>The correction for the fraction of registers that are 0.</summary>
    private static double Sigma(double fraction)
    {
        if (fraction == 1)
            return double.PositiveInfinity;
        double sum = fraction;
        for (double weight = 1, previous = double.NaN; sum != previous; weight *= 2)
        {
            fraction *= fraction;
            (previous, sum) = (sum, sum + (fraction * weight));
        }

        return sum;
    }

    /// <summary>The correction for the fraction of registers that are not saturated.</summary>
    private static double Tau(double fraction)
    {
        if (fraction is 0 or 1)
            return 0;
        double sum = 1 - fraction;
        for (double weight = 0.5, previous = double.NaN; sum != previous; weight /= 2)
        {
            fraction = Math.Sqrt(fraction);
            (previous, sum) = (sum, sum - ((1 - fraction) * (1 - fraction) * weight));
        }

        return sum / 3;
    }

    private static ulong MurmurHash64A(ReadOnlySpan<byte> bytes)
    {
        const ulong Seed = 0xADC83B19, Multiplier = 0xC6A4A7935BD1E995;
        const int Shift = 47;
        ulong hash = Seed ^ ((ulong)bytes.Length * Multiplier);
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            ulong block = BinaryPrimitives.ReadUInt64LittleEndian(bytes) * Multiplier;
            hash = (hash ^ ((block ^ (block >> Shift)) * Multiplier)) * Multiplier;
        }

        for (int i = 0; i < bytes.Length; i++)
            hash ^= (ulong)bytes[i] << (8 * i);
        if (!bytes.IsEmpty)
            hash *= Multiplier;
        hash = (hash ^ (hash >> Shift)) * Multiplier;
        return hash ^ (hash >> Shift);
    }
}
