using Grid.Formats.Operations;
using Grid.Formats.Stores;

namespace Grid.Client.Stores;

/// <summary>A backing store, in terms of bytes. Its methods run application code, and can block, throw or never complete.</summary>
/// <remarks>A silo serves it to its node, which does not depend on the client.</remarks>
internal interface IRegisteredStore
{
    /// <summary>The rules of a tracking store, or null. Only such a store gets more than one batch in a call.</summary>
    IRowRules? Rules => null;

    /// <summary>Returns one row for each key, in order. A key can occur more than once.</summary>
    Task<LoadedRow[]> LoadAsync(byte[][] keys, CancellationToken cancellation);

    /// <summary>Stores batches of different shards in one transaction, without changing the instances.</summary>
    /// <returns>The result of each. An exception means that their outcome is unknown.</returns>
    Task<SaveResult[]> SaveAsync(StoreBatch[] batches, CancellationToken cancellation);

    /// <summary>Waits for a barrier. For <see cref="BarrierKind.Attempts"/>, the result changes when a blocked entry is stored.</summary>
    Task<long> AwaitAsync(BarrierKind kind, CancellationToken cancellation) => Task.FromResult(0L);

    /// <summary>Returns the result that a change would have, if the store <see cref="IRowRules.SupportsTrials"/>.</summary>
    Task<SaveResult> TryAsync(RowChange change, CancellationToken cancellation) => throw new NotSupportedException();

    IAsyncEnumerable<byte[]> GetPreloadKeysAsync(CancellationToken cancellation);
}
