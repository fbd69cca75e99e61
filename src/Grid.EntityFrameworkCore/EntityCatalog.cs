using Grid.Client;
using Grid.EntityFrameworkCore.Databases;
using Grid.EntityFrameworkCore.Mapping;
using Grid.EntityFrameworkCore.Writing;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore;

/// <summary>The entity stores of one host, and the limits on their connections. Thread-safe.</summary>
internal sealed class EntityCatalog
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, (int MaxConnections, ConnectionLimit Limit)> _limits = [];
    private EntityKeyspace[] _keyspaces = [];

    public IReadOnlyList<EntityKeyspace> Keyspaces => Volatile.Read(ref _keyspaces);

    public bool HasKeyspace(IEntityType type) => Keyspaces.Any(keyspace => keyspace.Type.SharesTableWith(type));

    public void Add(EntityKeyspace keyspace, SqlDialect dialect, BackingStoreOptions options)
    {
        lock (_lock)
        {
            _keyspaces = [.. _keyspaces, keyspace];
            if (!_limits.TryGetValue(keyspace.Database, out var known) || options.MaxConnections < known.MaxConnections)
                _limits[keyspace.Database] = (options.MaxConnections, new ConnectionLimit(options.MaxConnections, dialect.IsSqlite));
        }
    }

    public ConnectionLimit LimitOf(string database)
    {
        lock (_lock)
            return _limits[database].Limit;
    }
}
