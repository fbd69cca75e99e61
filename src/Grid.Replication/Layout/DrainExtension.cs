namespace Grid.Replication.Layout;

/// <summary>Extends a drain beyond its time limit while a remaining silo is receiving a shard that it would otherwise lack.</summary>
/// <param name="maxPauseMs">The longest pause that the receiving silo survives.</param>
internal sealed class DrainExtension(int maxPauseMs)
{
    /// <summary>How long no such shard may be in transfer, beyond a pause. It covers a retry and the last handover.</summary>
    public const int MaxIdleMs = 10_000;

    /// <summary>How long transfers may run without any of them finishing.</summary>
    public const int MaxTransferMs = 600_000;

    private long _activeAtMs = long.MinValue / 2;
    private long _finishedAtMs;
    private int _fewestAtRisk = int.MaxValue;

    /// <summary>Records the placement of the draining silo's shards.</summary>
    /// <param name="shards">The shards that have a primary.</param>
    /// <param name="staying">The silos that are not draining, including suspended ones.</param>
    /// <param name="nowMs">The current time.</param>
    public void Observe(IEnumerable<ShardPresent> shards, IReadOnlyCollection<string> staying, long nowMs)
    {
        ShardPresent[] atRisk = [.. shards.Where(shard => !shard.InSync.Any(staying.Contains))];
        bool hasFewer = atRisk.Length < _fewestAtRisk;
        if (hasFewer)
        {
            _fewestAtRisk = atRisk.Length;
            _finishedAtMs = nowMs;
        }

        if (staying.Count > 0 && atRisk.Any(shard => hasFewer || shard.Linked.Any(staying.Contains)))
            _activeAtMs = nowMs;
    }

    /// <summary>Returns whether the silo must keep running although its time is up.</summary>
    public bool IsNeeded(long nowMs) => nowMs - _activeAtMs < maxPauseMs + MaxIdleMs && nowMs - _finishedAtMs < MaxTransferMs;
}
