using Grid.Client.Contracts;

namespace Grid.Client.Routes;

/// <summary>Provides the cluster's description, including its shard count.</summary>
internal interface IClusterInfoSource
{
    /// <summary>Queries the cluster.</summary>
    ValueTask<ClusterInfo> GetAsync();
}
