namespace Grid.Client.Contracts;

/// <summary>Provides cluster-wide information. The grain key is 0.</summary>
[Alias("Grid.IGridManagementGrain")]
public interface IGridManagementGrain : IGrainWithIntegerKey
{
    /// <summary>Returns the information that a client needs before its first operation. The shard count and limits never change.</summary>
    [Alias("GetClusterInfo")]
    ValueTask<ClusterInfo> GetClusterInfo();
}
