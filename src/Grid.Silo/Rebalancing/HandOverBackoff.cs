namespace Grid.Silo.Rebalancing;

/// <summary>
/// Applies exponential backoff to failed handovers for each shard and receiver, because every attempt blocks writes. A success resets the
/// backoff.
/// </summary>
/// <remarks>Thread-safe. Old entries are removed when the table is full.</remarks>
internal sealed class HandOverBackoff(TimeProvider time)
{
    /// <summary>The delay after the first failure.</summary>
    public static readonly TimeSpan First = TimeSpan.FromSeconds(2);

    /// <summary>The maximum delay.</summary>
    public static readonly TimeSpan Longest = TimeSpan.FromMinutes(2);

    /// <summary>The maximum delay during a drain, which has a deadline after which unmoved shards may be lost.</summary>
    public static readonly TimeSpan LongestWhenDraining = TimeSpan.FromSeconds(2);

    private const int PairsMax = 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<(int Shard, string Silo), (int Failures, long LastAt)> _failed = [];

    /// <summary>Returns the remaining delay before a shard may be handed over to a silo, or zero.</summary>
    public TimeSpan Left(int shard, string silo, bool drains = false)
    {
        lock (_lock)
        {
            if (!_failed.TryGetValue((shard, silo), out (int Failures, long LastAt) failed))
                return TimeSpan.Zero;
            TimeSpan pause = PauseAfter(failed.Failures);
            if (drains && pause > LongestWhenDraining)
                pause = LongestWhenDraining;
            TimeSpan left = pause - time.GetElapsedTime(failed.LastAt);
            return left > TimeSpan.Zero ? left : TimeSpan.Zero;
        }
    }

    /// <summary>Records a failed handover.</summary>
    public void OnFailure(int shard, string silo)
    {
        lock (_lock)
        {
            if (_failed.Count >= PairsMax)
                ForgetOld();
            _failed[(shard, silo)] = (_failed.GetValueOrDefault((shard, silo)).Failures + 1, time.GetTimestamp());
        }
    }

    /// <summary>Records a successful handover.</summary>
    public void OnSuccess(int shard, string silo)
    {
        lock (_lock)
            _failed.Remove((shard, silo));
    }

    private static TimeSpan PauseAfter(int failures) => failures > 6 ? Longest : TimeSpan.FromTicks(Math.Min(First.Ticks << (failures - 1), Longest.Ticks));

    private void ForgetOld()
    {
        foreach ((int, string) pair in _failed.Where(failed => time.GetElapsedTime(failed.Value.LastAt) > Longest).Select(static failed => failed.Key).ToArray())
            _failed.Remove(pair);
        if (_failed.Count >= PairsMax)
            _failed.Remove(_failed.MinBy(static failed => failed.Value.LastAt).Key);
    }
}
