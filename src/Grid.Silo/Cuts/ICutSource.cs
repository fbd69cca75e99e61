using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;

namespace Grid.Silo.Cuts;

/// <summary>The cluster, as a <see cref="ConsistentCut{TRead}"/> sees it.</summary>
internal interface ICutSource
{
    /// <summary>Returns the marks of the shards that have a primary, ordered by shard, or null if the cluster cannot run transactions yet.</summary>
    Task<IReadOnlyList<ShardMark>?> GetMarksAsync(CancellationToken cancellation);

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
/// <param name="grid">The grain.</param>
/// <param name="formatLevel">The cluster's format level, if the caller has just read it.</param>
internal sealed class OperatorCutSource(IGridOperatorGrain grid, int? formatLevel = null) : ICutSource
{
    /// <summary>The level for the next marks, or null if it may have risen since it was read.</summary>
    private int? _level = formatLevel;

    public async Task<IReadOnlyList<ShardMark>?> GetMarksAsync(CancellationToken cancellation)
    {
        // Below that level, a silo may be too old to know the call.
        int level = _level ?? (await grid.GetStatusAsync().WaitAsync(cancellation)).FormatLevel;
        _level = level >= FormatLevels.Extended ? level : null;
        return level >= FormatLevels.Extended ? await grid.GetMarksAsync().WaitAsync(cancellation) : null;
    }

    public Task SetPausedAsync(bool isPaused) => grid.PauseTransactionsAsync(isPaused);
}
