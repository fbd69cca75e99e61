using System.Collections.Concurrent;
using Grid.Formats.Stores;
using Grid.Node.Primaries;
using Grid.Replication.Fetching;
using Grid.Replication.Stores;

namespace Grid.Node.Stores;

/// <summary>The backing stores that are registered on a node, by keyspace. Thread-safe.</summary>
internal sealed class NodeStores
{
    private readonly ConcurrentDictionary<string, StoreConnection> _connections = new(StringComparer.Ordinal);

    /// <summary>Adds a store, which must precede any routing that makes a primary use it. Returns false if the keyspace has one.</summary>
    public bool TryAdd(string keyspace, StoreConnection connection) => _connections.TryAdd(keyspace, connection);

    public StoreConnection? Find(string keyspace) => _connections.GetValueOrDefault(keyspace);

    /// <summary>Returns the gateway for a host's primary.</summary>
    public IStoreGateway GatewayFor(ShardHost host) => new Gateway(this, host);

    /// <inheritdoc cref="StoreCaller.Stop"/>
    public void Stop()
    {
        foreach (StoreConnection connection in _connections.Values)
            connection.Stop();
    }

    private sealed class Gateway(NodeStores stores, ShardHost host) : IStoreGateway
    {
        public void Load(Fetch fetch) => stores._connections[fetch.Keyspace].Load(host, fetch);

        public void Save(StoreBatch batch) => stores._connections[batch.Keyspace].Saves.Add(host, batch);

        public void Await(StoreBarrier barrier) => stores._connections[barrier.Keyspace].Await(host, barrier);

        public (bool IsRunning, long Keys) PreloadOf(string keyspace) => stores.Find(keyspace)?.Preload ?? default;
    }
}
