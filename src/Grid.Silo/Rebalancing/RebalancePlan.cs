using Grid.Client.Contracts.Operator;
using Grid.Replication.Layout;

namespace Grid.Silo.Rebalancing;

/// <summary>Holds the rebalance leader's moves and computes their progress for operators.</summary>
internal sealed class RebalancePlan
{
    private readonly MoveSchedule _moves = new();
    private int _done;
    private long _startedAtMs;
    private long _bytesAtBegin;
    private long _bytesLeft;

    /// <summary>The number of shards that still have to move.</summary>
    public int Left => _moves.Left;

    /// <inheritdoc cref="MoveSchedule.EnoughCopies"/>
    public int EnoughCopies
    {
        set => _moves.EnoughCopies = value;
    }

    /// <summary>Clears the plan because another silo is the leader.</summary>
    public void Forget()
    {
        _moves.Clear();
        _done = 0;
        _startedAtMs = 0;
    }

    /// <summary>Completes finished moves, starts new ones, and returns the next step of each.</summary>
    /// <param name="present">The current placement of every shard, in order.</param>
    /// <param name="replicas">The target number of replicas.</param>
    /// <param name="silos">The active silos.</param>
    /// <param name="balance">False to make only mandatory moves.</param>
    /// <param name="movesMax">The maximum number of concurrent moves that involve one silo.</param>
    /// <param name="nowMs">The current time.</param>
    public IReadOnlyList<(ShardPresent Shard, ShardStep Step)> Next(
        ShardPresent[] present, int replicas, IReadOnlyCollection<LayoutSilo> silos, bool balance, int movesMax, long nowMs)
    {
        IReadOnlyList<(ShardPresent Shard, ShardStep Step)> steps = _moves.Next(present, replicas, silos, balance, movesMax, nowMs, out int arrived);
        _done += arrived;
        _bytesLeft = _moves.Waiting.Sum(static planned => planned.Shard.BytesTo(planned.Move.Target)) + _moves.Moving.Sum(move => present[move.Key].BytesTo(move.Value.Target));
        if (Left == 0)
            _startedAtMs = 0;
        else if (_startedAtMs == 0)
            (_startedAtMs, _done, _bytesAtBegin) = (nowMs, 0, _bytesLeft);
        return steps;
    }

    /// <summary>Returns the status for operators.</summary>
    public RebalanceStatus ToStatus(string leader, string state, long nowMs) => new()
    {
        Leader = leader,
        State = state,
        Moving = _moves.Moving.Count,
        Left = Left,
        Done = _done,
        BytesLeft = _bytesLeft,
        RemainingMs = Remaining(nowMs),
    };

    /// <summary>Estimates the remaining time from the bytes copied so far or, if there are none to copy, from the shards moved.</summary>
    private long? Remaining(long nowMs)
    {
        if (Left == 0)
            return 0;
        long spentMs = nowMs - _startedAtMs;
        long copied = _bytesAtBegin - _bytesLeft;
        if (_bytesLeft > 0)
            return copied > 0 ? (long)(spentMs * (double)_bytesLeft / copied) : null;
        return _done > 0 ? spentMs * Left / _done : null;
    }
}
