using Grid.Formats;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Applies exponential backoff to failed handovers for each shard and receiver, because every attempt blocks writes. A success resets the
/// backoff.
/// </summary>
/// <remarks>Thread-safe. Old entries are removed when the table is full.</remarks>
internal sealed class HandOverBackoff(TimeProvider time)
{
    /// <summary>The maximum delay during a drain, which has a deadline after which unmoved shards may be lost.</summary>
    public static readonly TimeSpan LongestWhenDraining = TimeSpan.FromSeconds(2);

    private const int PairsMax = 1024;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(2000, 120_000);

    private readonly Lock _lock = new();
    private readonly Dictionary<(int Shard, string Silo), (int Failures, long LastAt)> _failed = [];

    /// <summary>Returns the remaining delay before a shard may be handed over to a silo, or zero.</summary>
    public TimeSpan Left(int shard, string silo, bool drains = false)
    {
        lock (_lock)
        {
            if (!_failed.TryGetValue((shard, silo), out (int Failures, long LastAt) failed))
                return TimeSpan.Zero;
            TimeSpan pause = Backoff.GetDelay(failed.Failures);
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

    private void ForgetOld()
    {
        foreach (var old in _failed.Where(failed => time.GetElapsedTime(failed.Value.LastAt) > Backoff.Max).ToArray())
            _failed.Remove(old.Key);
        if (_failed.Count >= PairsMax)
            _failed.Remove(_failed.MinBy(static failed => failed.Value.LastAt).Key);
    }
}
