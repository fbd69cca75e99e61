using Grid.Client;
using Grid.Client.Feeds;
using Grid.Client.Hosting;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Stores;
using Grid.Formats.Operations;

namespace Grid.Silo.Stores;

/// <inheritdoc/>
internal sealed class StoreHost(Func<IGrid> grid, IServiceProvider services) : IStoreHost
{
    /// <summary>The number of entries from which a shard's list can be incomplete.</summary>
    private const int MaxListed = 100;

    private readonly Lazy<OperationDispatcher> _session =
        new(() => Keyspace.Of(grid().GetKeyspace("default")).Calls.Dispatcher.CreateSession());

    public IGrid Client => field ??= new GridClient(_session.Value, GridJsonSerializer.Instance);

    public IOrleansFields Fields { get; } = new OrleansFields(services);

    public void Close()
    {
        if (_session.IsValueCreated)
            _ = _session.Value.DisposeAsync().AsTask();
    }

    public async Task FlushAsync(string keyspace, CancellationToken cancellation)
    {
        try
        {
            await CallsOf(keyspace).FlushAsync(cancellation).ConfigureAwait(false);
        }
        catch (GridCommandException error) when (error.Code is StoreErrorCodes.Rejected or StoreErrorCodes.Missing)
        {
            // An entry that is set aside matters only to the writes that affect its row.
        }
    }

    public async Task<long> AttemptAsync(string keyspace, CancellationToken cancellation)
    {
        try
        {
            return await CallsOf(keyspace).AttemptAsync(cancellation).ConfigureAwait(false);
        }
        catch (GridCommandException error) when (error.Code is StoreErrorCodes.Missing)
        {
            // During an upgrade, an entry that stays blocked is set aside, and retried later.
            return 0;
        }
    }

    public async Task<bool> IsSetAsideAsync(string keyspace, IEnumerable<byte[]>? keys, CancellationToken cancellation)
    {
        IReadOnlyList<SetAsideEntry> listed = await CallsOf(keyspace).ListSetAsideAsync(cancellation).ConfigureAwait(false);
        List<SetAsideEntry> entries = [.. listed.Where(static entry => !entry.IsConflict)];
        return keys is null || entries.Count >= MaxListed
            ? entries.Count > 0
            : entries.Select(static entry => entry.Key).Intersect(keys.Select(static key => new GridKey(key))).Any();
    }

    public async Task InvalidateAsync(string keyspace, IReadOnlyCollection<byte[]>? keys, CancellationToken cancellation) =>
        await CallsOf(keyspace).InvalidateAsync(keys ?? [], cancellation).ConfigureAwait(false);

    private StoreCalls CallsOf(string keyspace)
    {
        OperationDispatcher session = _session.Value;
        KeyspaceCalls calls = new(session, new ChangeFeeds(session), keyspace, options: null);
        return new StoreCalls(new Keyspace(calls, GridJsonSerializer.Instance));
    }
}
