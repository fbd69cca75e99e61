using Grid.Client.Contracts;

namespace Grid.Harness.Bench;

/// <summary>Gets and sets entries with one grain call each.</summary>
/// <param name="keyspace">The keyspace's grain.</param>
/// <param name="loader">Preloads the same keyspace.</param>
internal sealed class KeyspaceGrainLoadStore(IKeyspaceGrain keyspace, ILoadStore loader) : ILoadStore
{
    public async ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller)
    {
        switch (operation)
        {
            case LoadOperation.Get:
                KeyspaceEntry entry = await keyspace.GetAsync(new GetRequest { Key = caller.RandomKey() });
                return new(1, entry.Found ? 0 : 1, 0);
            case LoadOperation.Set:
                await keyspace.SetAsync(new SetRequest { Key = caller.RandomKey(), Value = caller.RandomValue().ToArray() });
                return new(1, 0, 0);
            default:
                throw new ArgumentOutOfRangeException(nameof(operation));
        }
    }

    public ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation) =>
        loader.FillAsync(caller, first, count, cancellation);
}
