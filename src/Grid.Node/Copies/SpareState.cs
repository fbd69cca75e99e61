using Grid.Node.Settings;
using Grid.Replication.Copies;
using Grid.Replication.Delta;
using Grid.Storage;

namespace Grid.Node.Copies;

/// <summary>
/// Decides whether a silo keeps a copy that was replaced while the silo was away. The rebalancer is about to move shards back to the silo,
/// and prefers those with such a spare copy, which need only a delta sync.
/// </summary>
/// <remarks><see cref="TryKeep"/> needs the copy's lock. The other members are thread-safe.</remarks>
internal sealed class SpareState
{
    /// <summary>How long a spare copy is kept after the rebalance delay, if no rebalancer releases it earlier.</summary>
    private const int MaxKeptMs = 300_000;

    /// <summary>A copy that was moved away learns of it within one or two replica timeouts. One that was absent has missed more.</summary>
    private const int MinAbsentTimeouts = 4;

    private long _sinceMs = long.MinValue;
    private volatile bool _isReleased;

    /// <summary>Returns whether the copy has been kept, and has not been up to date since.</summary>
    public bool IsSpare(ShardCopy copy) => Volatile.Read(ref _sinceMs) > copy.FreshAtMs;

    /// <summary>Returns whether to keep a copy that its primary does not need. It is asked again each time that the copy is offered.</summary>
    public bool TryKeep(ShardCopy copy, NodeOptions options, long nowMs)
    {
        if (!options.KeepsSpareCopies || copy.State != CopyState.Complete || copy.Store.Memory.Pressure != MemoryPressure.None)
            return false;
        if (IsSpare(copy))
            return !_isReleased && nowMs - _sinceMs < options.RebalanceDelayMs + MaxKeptMs;
        bool wasAbsent = copy.FreshAtMs == long.MinValue
            ? copy.RestoredFrom is not null
            : nowMs - copy.FreshAtMs > (long)MinAbsentTimeouts * options.ReplicaTimeoutMs;
        if (!wasAbsent || copy.Store.DataBytes < DeltaOptions.Default.MinDataBytes)
            return false;
        _isReleased = false;
        Volatile.Write(ref _sinceMs, nowMs);
        return true;
    }

    /// <summary>Lets the copy be deleted the next time that its primary does not need it.</summary>
    public void Release() => _isReleased = true;
}
