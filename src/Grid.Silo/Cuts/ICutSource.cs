using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Cuts;

/// <summary>The cluster, as a <see cref="ConsistentCut{TRead}"/> sees it.</summary>
internal interface ICutSource
{
    /// <summary>Returns the marks of the shards that have a primary, ordered by shard.</summary>
    Task<IReadOnlyList<ShardMark>> GetMarksAsync(CancellationToken cancellation);

    /// <summary>Stops transactions across shards from starting for at most <see cref="ShardMark.MaxPauseMs"/>, or resumes them.</summary>
    Task SetPausedAsync(bool isPaused);
}

/// <summary>A read of one copy of a shard at a single offset.</summary>
internal interface IShardRead
{
    /// <summary>Captures the state to read, once the copy has applied at least <paramref name="minOffset"/>.</summary>
    Task FixAsync(long minOffset);

    /// <inheritdoc cref="ICopyReaderGrain.KeepAliveAsync"/>
    Task KeepAliveAsync();

    /// <inheritdoc cref="ICopyReaderGrain.AbandonAsync"/>
    Task AbandonAsync();
}

/// <summary>The shards could not be read at a point where no transaction is partly applied.</summary>
internal sealed class CutException(string message, Exception? cause = null) : Exception(message, cause);

/// <summary>Reaches the cluster through the operator grain.</summary>
internal sealed class OperatorCutSource(IGridOperatorGrain grid) : ICutSource
{
    public Task<IReadOnlyList<ShardMark>> GetMarksAsync(CancellationToken cancellation) => grid.GetMarksAsync().WaitAsync(cancellation);

    public Task SetPausedAsync(bool isPaused) => grid.PauseTransactionsAsync(isPaused);
}
