using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>Lets only one of several callers commit a move of jobs that they have all read.</summary>
/// <remarks>The version of the source collection cannot serve, because every producer and worker changes it.</remarks>
internal readonly struct MoveGuard(GridHash<string, Guid> key)
{
    /// <summary>Adds a read of the guard's version to the batch that reads the jobs.</summary>
    public GridBatchValue<ulong> Read(GridBatch read) => read.Add(key, static guard => guard.GetVersionAsync());

    /// <summary>Makes the moves fail that have read their jobs before a transaction commits.</summary>
    public void Invalidate(IGridTransaction transaction) => transaction.Add(key, Change);

    /// <summary>Executes a batch unless another move was committed since the version was read.</summary>
    public async Task<bool> TryCommitAsync(GridBatch move, ulong version, CancellationToken token)
    {
        move.RequireVersion(key, version);
        move.Add(key, Change);
        return (await move.ExecuteAsync(default, token).ConfigureAwait(false)).Applied;
    }

    private static ValueTask<bool> Change(GridHash<string, Guid> guard) => guard.SetAsync("move", Guid.NewGuid());
}
