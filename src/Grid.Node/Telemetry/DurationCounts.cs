using System.ComponentModel;
using System.Numerics;

namespace Grid.Silo.Telemetry;

/// <summary>
/// A cumulative latency histogram since the silo started. Subtract an earlier instance to get the latencies of an interval.
/// </summary>
/// <remarks>There are four buckets per power of two microseconds, so a reported value is at most a fifth too high.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly struct DurationCounts
{
    /// <summary>The number of buckets, which cover more than two hours.</summary>
    internal const int Buckets = 132;

    private const int SplitBits = 2;

    private readonly long[]? _counts;

    internal DurationCounts(long[] counts) => _counts = counts;

    /// <summary>Gets the number of measurements.</summary>
    public long Total => _counts?.Sum() ?? 0;

    /// <summary>Returns the measurements made since <paramref name="earlier"/>.</summary>
    /// <param name="earlier">An earlier instance from the same source, or the default value.</param>
    public DurationCounts Since(in DurationCounts earlier)
    {
        if (_counts is null || earlier._counts is not { } before)
            return this;
        return new DurationCounts([.. _counts.Zip(before, static (now, then) => now - then)]);
    }

    /// <summary>Returns the duration that the given fraction of the measurements did not exceed.</summary>
    /// <param name="share">The fraction, from 0 to 1. Use 0.99 for p99.</param>
    /// <returns>The percentile, or zero if there are no measurements.</returns>
    public TimeSpan Percentile(double share)
    {
        long left = (long)Math.Ceiling(Total * Math.Clamp(share, 0, 1));
        if (left == 0)
            return TimeSpan.Zero;
        for (int bucket = 0; bucket < Buckets; bucket++)
        {
            left -= _counts![bucket];
            if (left <= 0)
                return TimeSpan.FromMicroseconds(UpperUs(bucket));
        }

        return TimeSpan.FromMicroseconds(UpperUs(Buckets - 1));
    }

    /// <summary>Returns the bucket for a duration.</summary>
    internal static int BucketOf(long microseconds)
    {
        if (microseconds < 1 << SplitBits)
            return (int)Math.Max(0, microseconds);
        int octave = BitOperations.Log2((ulong)microseconds);
        int part = (int)(microseconds >> (octave - SplitBits)) & ((1 << SplitBits) - 1);
        return Math.Min(((octave - SplitBits + 1) << SplitBits) + part, Buckets - 1);
    }

    /// <summary>Returns a bucket's exclusive upper limit in microseconds.</summary>
    internal static long UpperUs(int bucket)
    {
        if (bucket < 1 << SplitBits)
            return bucket + 1;
        int octave = (bucket >> SplitBits) + SplitBits - 1;
        int part = bucket & ((1 << SplitBits) - 1);
        return (long)((1 << SplitBits) + part + 1) << (octave - SplitBits);
    }
}
