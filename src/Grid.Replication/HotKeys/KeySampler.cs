using System.Runtime.CompilerServices;

namespace Grid.Replication.HotKeys;

/// <summary>Estimates how often a shard and its hottest keys are used, from a sample of the reads and writes. Thread-safe.</summary>
/// <remarks>
/// A use that isn't sampled only decrements a counter of its thread. A sample takes this shard's own lock, and is dropped if another thread
/// holds it. There is no timer, and the samples affect nothing but reports.
/// </remarks>
internal sealed class KeySampler
{
    /// <summary>The mean number of uses that one sample stands for.</summary>
    public const int UsesPerSample = 128;

    public const long PeriodMs = 10_000;

    /// <summary>Fewer samples of a key can be a coincidence.</summary>
    private const int MinSamples = 4;

    [ThreadStatic]
    private static int _usesUntilSample;

    [ThreadStatic]
    private static uint _gapState;

    private readonly Lock _lock = new();
    private readonly FrequentKeys _samples = new(PeriodMs);

    public LargeKeys Large { get; } = new();

    /// <summary>Reports a read or a write of a key whose value has about <paramref name="bytes"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Note(string keyspace, ReadOnlySpan<byte> key, ulong hash, long bytes, long monotonicMs)
    {
        if (--_usesUntilSample <= 0)
            Sample(keyspace, key, monotonicMs);
        if (bytes >= LargeKeys.MinBytes)
            Large.Note(keyspace, key, hash, bytes);
    }

    /// <summary>Returns the uses per second of the shard and of its hot keys, as means of the last one to two periods.</summary>
    public (long Shard, CountedKey[] Keys) EstimateRates(long monotonicMs)
    {
        lock (_lock)
        {
            IEnumerable<CountedKey> hot = _samples.Top(monotonicMs).Where(static key => key.Count >= MinSamples);
            long samples = _samples.CountRecent(monotonicMs);
            return (samples < MinSamples ? 0 : RateOf(samples), [.. hot.Select(key => key with { Count = RateOf(key.Count) })]);
        }

        long RateOf(long samples) => samples * UsesPerSample * 1000 / _samples.CoveredMs(monotonicMs);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Sample(string keyspace, ReadOnlySpan<byte> key, long monotonicMs)
    {
        // With a fixed gap, a loop over a few keys could show only one of them. This is a linear congruential generator.
        _gapState = unchecked((_gapState * 1_664_525) + 1_013_904_223);
        _usesUntilSample = 1 + (int)((_gapState >> 8) % ((2 * UsesPerSample) - 1));
        if (!_lock.TryEnter())
            return;
        try
        {
            _samples.Add(keyspace, key, monotonicMs);
        }
        finally
        {
            _lock.Exit();
        }
    }
}
