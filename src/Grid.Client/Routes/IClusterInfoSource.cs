using Grid.Client.Contracts;

namespace Grid.Client.Routes;

/// <summary>Provides the cluster's description, including its shard count.</summary>
internal interface IClusterInfoSource
{
    /// <summary>Queries the cluster.</summary>
    ValueTask<ClusterInfo> GetAsync();

    /// <summary>Raises the cluster's format level to at least <paramref name="level"/>. A source without silos has no level.</summary>
    /// <returns>Null if the cluster has that level.</returns>
    Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level) => Task.FromResult<FormatLevelRefusal?>(null);
}
