using Grid.Client.Stores;
using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Node.Stores;

namespace Grid.Silo.Stores;

/// <summary>Serves a registered store to the node.</summary>
internal sealed class NodeStore(IRegisteredStore store) : IRowStore
{
    public IRegisteredStore Registered => store;

    public IRowRules? Rules => store.Rules;

    public Task<LoadedRow[]> LoadAsync(byte[][] keys, CancellationToken cancellation) => store.LoadAsync(keys, cancellation);

    public Task<SaveResult[]> SaveAsync(StoreBatch[] batches, CancellationToken cancellation) => store.SaveAsync(batches, cancellation);

    public Task<long> AwaitAsync(BarrierKind kind, CancellationToken cancellation) => store.AwaitAsync(kind, cancellation);

    public Task<SaveResult> TryAsync(RowChange change, CancellationToken cancellation) => store.TryAsync(change, cancellation);
}
