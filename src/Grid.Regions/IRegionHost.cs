using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>The parts of the cluster that regions need besides the node and the links. Implementations are thread-safe.</summary>
internal interface IRegionHost
{
    /// <summary>The silos that can have primaries and are expected to respond.</summary>
    IReadOnlyList<string> ReachableSilos { get; }

    /// <summary>Returns a keyspace's settings and indexes, as a follower compares them with its own.</summary>
    KeyspaceFacts FactsOf(RoutedKeyspace keyspace);

    /// <inheritdoc cref="IRegionGrain.TakeCutAsync"/>
    Task<ulong[]> TakeCutAsync();
}
