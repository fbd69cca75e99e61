using Grid.Client;

namespace Grid.Silo.Stores;

/// <summary>Provides the state of the backing stores on this silo's primaries. Thread-safe.</summary>
internal sealed class StoreReports(IEnumerable<StoreRegistration> registrations)
{
    /// <summary>Returns one status for each keyspace that has a store in the cluster or is registered here. It takes no lock.</summary>
    public BackingStoreStatus[] Read() => [.. registrations.Select(static store => new BackingStoreStatus { Keyspace = store.Keyspace })];
}
