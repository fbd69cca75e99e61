using Grid.Replication.Stores;

namespace Grid.Node.Stores;

/// <summary>A keyspace's database, in terms of bytes. Its methods run application code, and can block, throw or never complete.</summary>
internal interface IRowStore
{
    /// <summary>Returns one row for each key, in order. A key can occur more than once.</summary>
    Task<LoadedRow[]> LoadAsync(byte[][] keys, CancellationToken cancellation);

    /// <summary>Stores a batch without changing the instance. An exception means that the outcome is unknown.</summary>
    Task<SaveResult> SaveAsync(StoreBatch batch, CancellationToken cancellation);
}

/// <summary>A row's value, the reason why it cannot be loaded, or neither if it does not exist.</summary>
internal readonly record struct LoadedRow(byte[]? Value, string? Error = null);

/// <summary>The values for the properties of a <see cref="StoreBatch"/> that have the same names.</summary>
internal readonly record struct SaveResult(SaveOutcome Outcome, string Error = "", long StoredEpoch = 0);

/// <summary>The limits on a node's calls of one store.</summary>
/// <param name="MaxBatchSize">The number of keys in one load.</param>
/// <param name="MaxConcurrency">The number of loads at a time, and separately that of batches.</param>
/// <param name="Timeout">The duration of one call.</param>
internal sealed record StoreLimits(int MaxBatchSize, int MaxConcurrency, TimeSpan Timeout);

/// <summary>
/// A finished call of a store, for metrics and logs. A load that succeeds has the outcome <see cref="SaveOutcome.Stored"/>.
/// </summary>
internal readonly record struct StoreCallReport(string Keyspace, bool IsLoad, int Keys, SaveOutcome Outcome, TimeSpan Duration)
{
    public string Error { get; init; } = "";

    public Exception? Exception { get; init; }
}
