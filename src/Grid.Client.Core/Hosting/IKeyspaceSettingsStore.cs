using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;

namespace Grid.Client.Hosting;

/// <summary>Reads and writes keyspace settings.</summary>
internal interface IKeyspaceSettingsStore : IIndexStore
{
    /// <summary>Returns the effective settings of a keyspace.</summary>
    ValueTask<KeyspaceSettings> GetAsync(string keyspace, CancellationToken cancellation);

    /// <summary>Replaces the settings of a keyspace, or removes them if <paramref name="settings"/> is null.</summary>
    /// <exception cref="GridException">The change was rejected, or its outcome is unknown.</exception>
    ValueTask<KeyspaceAnswer> SetAsync(string keyspace, KeyspaceSettings? settings, CancellationToken cancellation);
}
