using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Replication.Stores;

namespace Grid.Node.Stores;

/// <summary>A keyspace's database, in terms of bytes. Its methods run application code, and can block, throw or never complete.</summary>
internal interface IRowStore
{
    /// <summary>The rules of a tracking store, or null. Only such a store gets more than one batch in a call.</summary>
    IRowRules? Rules => null;

    /// <summary>Returns one row for each key, in order. A key can occur more than once.</summary>
    Task<LoadedRow[]> LoadAsync(byte[][] keys, CancellationToken cancellation);

    /// <summary>Stores batches of different shards in one transaction, without changing the instances.</summary>
    /// <returns>The result of each. An exception means that their outcome is unknown.</returns>
    Task<SaveResult[]> SaveAsync(StoreBatch[] batches, CancellationToken cancellation);

    /// <summary>Waits for a barrier, and returns its <see cref="StoreBarrier.Progress"/>.</summary>
    Task<long> AwaitAsync(BarrierKind kind, CancellationToken cancellation) => Task.FromResult(0L);

    /// <summary>Returns the result that a change would have, if the store <see cref="IRowRules.SupportsTrials"/>.</summary>
    Task<SaveResult> TryAsync(RowChange change, CancellationToken cancellation) => throw new NotSupportedException();
}

/// <summary>The limits on a node's calls of one store.</summary>
/// <param name="MaxBatchSize">The number of keys in one call.</param>
/// <param name="MaxConcurrency">The number of loads at a time, and separately that of batches.</param>
/// <param name="Timeout">The duration of one call.</param>
internal sealed record StoreLimits(int MaxBatchSize, int MaxConcurrency, TimeSpan Timeout)
{
    /// <summary>The number of changes in flight from which further batches wait, before their timeouts begin.</summary>
    public long MaxChanges { get; init; } = long.MaxValue;
}

/// <summary>
/// A finished call of a store, for metrics and logs. A load that succeeds has the outcome <see cref="SaveOutcome.Stored"/>.
/// </summary>
internal readonly record struct StoreCallReport(string Keyspace, bool IsLoad, int Keys, SaveOutcome Outcome, TimeSpan Duration)
{
    public string Error { get; init; } = "";

    /// <inheritdoc cref="StoreBatch.FindFenceProblem"/>
    public string? FenceProblem { get; init; }

    public Exception? Exception { get; init; }
}
