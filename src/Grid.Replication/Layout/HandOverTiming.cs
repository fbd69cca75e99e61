namespace Grid.Replication.Layout;

/// <summary>Keeps the handovers that only balance the cluster apart from the full syncs of their silos.</summary>
/// <remarks>
/// A handover blocks its shard, and takes several times as long on silos that are sending or loading snapshots. It therefore waits for
/// those syncs, and no balancing move starts another on these silos until it has had its first attempt. The state is bounded by the number
/// of shards.
/// </remarks>
internal sealed class HandOverTiming
{
    /// <summary>Limits the wait of a handover, and the time for which one sync makes handovers wait.</summary>
    public const long MaxWaitMs = 30_000;

    /// <summary>A new move's replica attaches within this time, unless its silo refuses the sync.</summary>
    public const long AttachMs = 2000;

    private readonly HashSet<int> _attempted = [];
    private readonly HashSet<string> _syncing = [];
    private readonly HashSet<string> _reserved = [];
    private Dictionary<int, long> _syncingSinceMs = [];
    private Dictionary<int, long> _readySinceMs = [];

    /// <summary>Notes the syncs in progress and the handovers that are ready. Call this first in each round.</summary>
    public void Observe(IReadOnlyList<ShardPresent> present, IReadOnlyDictionary<int, ShardMove> moving, long nowMs)
    {
        Dictionary<int, long> syncingSinceMs = [];
        _syncing.Clear();
        foreach (ShardPresent shard in present)
        {
            IEnumerable<string> expected = moving.GetValueOrDefault(shard.Shard) is { } move && nowMs - move.SinceMs < AttachMs
                ? move.Target.Copies
                : [];
            string[] receivers = [.. shard.Linked.Union(expected).Except(shard.InSync)];
            if (receivers.Length == 0)
                continue;
            syncingSinceMs[shard.Shard] = _syncingSinceMs.GetValueOrDefault(shard.Shard, nowMs);
            if (nowMs - syncingSinceMs[shard.Shard] < MaxWaitMs)
                _syncing.UnionWith([shard.Primary, .. receivers]);
        }

        _syncingSinceMs = syncingSinceMs;
        _readySinceMs = _readySinceMs.Where(ready => moving.ContainsKey(ready.Key)).ToDictionary();
        _attempted.RemoveWhere(shard => !moving.ContainsKey(shard));
        _reserved.Clear();
        foreach ((int shard, ShardMove move) in moving)
        {
            if (NoteIfReady(present[shard], move, nowMs))
                _reserved.UnionWith(present[shard].InSync);
        }
    }

    /// <summary>Returns whether a waiting move may start, and if so, notes it.</summary>
    /// <remarks>A new handover reserves its silos only from the next round. Otherwise, a series of them would block all syncs.</remarks>
    public bool TryStart(ShardPresent shard, ShardMove move, long nowMs)
    {
        string[] receivers = [.. move.Target.Copies.Except(shard.InSync)];
        if (receivers.Length > 0)
        {
            if (move.Reason == MoveReason.Balance && receivers.Append(shard.Primary).Any(_reserved.Contains))
                return false;
            _syncing.UnionWith([shard.Primary, .. receivers]);
        }

        NoteIfReady(shard, move, nowMs);
        return true;
    }

    /// <summary>Returns a move's step without its handover, if that must wait. Later attempts have only their own backoff.</summary>
    public ShardStep Postpone(ShardPresent shard, ShardStep step, long nowMs)
    {
        if (step.HandOverTo is null || !_readySinceMs.TryGetValue(shard.Shard, out long sinceMs) || _attempted.Contains(shard.Shard))
            return step;
        if (nowMs - sinceMs < MaxWaitMs && shard.InSync.Any(_syncing.Contains))
            return step with { HandOverTo = null };
        _attempted.Add(shard.Shard);
        return step;
    }

    private bool NoteIfReady(ShardPresent shard, ShardMove move, long nowMs)
    {
        if (move.Reason != MoveReason.Balance || _attempted.Contains(shard.Shard) || ShardStep.Next(shard, move.Target).HandOverTo is null)
            return false;
        _readySinceMs.TryAdd(shard.Shard, nowMs);
        return true;
    }
}
