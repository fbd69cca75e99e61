using Grid.Client;
using Grid.Client.Feeds;
using Grid.Client.Hosting;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Stores;
using Grid.Formats.Operations;

namespace Grid.Silo.Stores;

/// <summary>Lets a store wait for the writes of related keyspaces and evict their entries, on all shards. Thread-safe.</summary>
/// <remarks>It has its own session, because the application's operations can be waiting for that store.</remarks>
internal sealed class StoreControl(Func<IGrid> grid)
{
    /// <summary>The number of keys from which evicting all entries is cheaper.</summary>
    public const int MaxInvalidatedKeys = 10_000;

    /// <summary>The number of entries from which a shard's list can be incomplete.</summary>
    private const int MaxListed = 100;

    private readonly Lazy<OperationDispatcher> _session =
        new(() => Keyspace.Of(grid().GetKeyspace("default")).Calls.Dispatcher.CreateSession());

    /// <summary>A client on that session.</summary>
    public IGrid Client => field ??= new GridClient(_session.Value, GridJsonSerializer.Instance);

    public void Close()
    {
        if (_session.IsValueCreated)
            _ = _session.Value.DisposeAsync().AsTask();
    }

    /// <summary>Waits until the earlier writes of a keyspace are stored or set aside.</summary>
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

    /// <inheritdoc cref="StoreCalls.AttemptAsync"/>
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

    /// <summary>Returns whether one of some keys, or any key for null, may be set aside.</summary>
    public async Task<bool> IsSetAsideAsync(string keyspace, IEnumerable<byte[]>? keys, CancellationToken cancellation)
    {
        IReadOnlyList<SetAsideEntry> listed = await CallsOf(keyspace).ListSetAsideAsync(cancellation).ConfigureAwait(false);
        List<SetAsideEntry> entries = [.. listed.Where(static entry => !entry.IsConflict)];
        return keys is null || entries.Count >= MaxListed
            ? entries.Count > 0
            : entries.Select(static entry => entry.Key).Intersect(keys.Select(static key => new GridKey(key))).Any();
    }

    /// <summary>Evicts at least one key, or all entries for null.</summary>
    public async Task InvalidateAsync(string keyspace, IReadOnlyCollection<byte[]>? keys, CancellationToken cancellation) =>
        await CallsOf(keyspace).InvalidateAsync(keys ?? [], cancellation).ConfigureAwait(false);

    private StoreCalls CallsOf(string keyspace)
    {
        OperationDispatcher session = _session.Value;
        KeyspaceCalls calls = new(session, new ChangeFeeds(session), keyspace, options: null);
        return new StoreCalls(new Keyspace(calls, GridJsonSerializer.Instance));
    }
}
