using Grid.Node.Time;
using Grid.Silo.Contracts;

namespace Grid.Silo.Grains;

/// <content>The desired placement of the shard's copies.</content>
internal sealed partial class ShardGrain
{
    private const int OperatorWordMs = 30_000;

    private long _operatorRequestAtMs = long.MinValue / 2;

    /// <summary>The silos of a forced move, which take a copy even if it leaves no memory for writes.</summary>
    private string[] _forcedSilos = [];

    /// <inheritdoc/>
    public async ValueTask<string?> WantAsync(string[] silos, bool byOperator)
    {
        if (await WaitForPrimaryAsync() is { } problem)
            return problem;
        long nowMs = time.NowMs;
        if (byOperator)
            _operatorRequestAtMs = nowMs;
        else if (nowMs - _operatorRequestAtMs < OperatorWordMs && !(_primary is { } primary && cluster.WouldBeLost(primary)))
            return $"Shard {_shard} is being moved by an operator.";
        _forcedSilos = byOperator && ForcedCalls.IsForced ? silos : [];
        Run(static (primary, wanted, now) => primary.Want(wanted, now), silos);
        return null;
    }

    /// <inheritdoc/>
    public async ValueTask<string?> PinAsync(string? silo)
    {
        if (await WaitForPrimaryAsync() is { } problem)
            return problem;
        if (silo is not null && silo != takeover.Silo)
            return $"the primary of shard {_shard} is now on silo {takeover.Silo}";
        _hosted!.IsPinned = silo is not null;

        // The move is complete, so the rebalancer may place the replicas again.
        _operatorRequestAtMs = long.MinValue / 2;
        return null;
    }
}
