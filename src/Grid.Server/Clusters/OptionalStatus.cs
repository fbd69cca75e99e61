using Grid.Client;
using Grid.Client.Contracts.Operator;

namespace Grid.Server.Clusters;

/// <summary>Operator requests for commands that also work without them: during a failover, or for a user who may not view.</summary>
internal static class OptionalStatus
{
    /// <summary>Returns the cluster's status, or null.</summary>
    public static Task<ClusterStatus?> ReadAsync(ClusterConnection cluster, CancellationToken cancellation) =>
        TryAsync(cluster.Operator.GetStatusAsync(), cancellation);

    /// <summary>Returns the statistics of all keyspaces, or null.</summary>
    public static Task<KeyspacePage?> ReadKeyspacesAsync(ClusterConnection cluster, CancellationToken cancellation) =>
        TryAsync(cluster.Operator.GetKeyspacesAsync(null), cancellation);

    private static async Task<T?> TryAsync<T>(Task<T> request, CancellationToken cancellation)
        where T : class
    {
        try
        {
            return await request.WaitAsync(cancellation);
        }
        catch (Exception failure) when (failure is GridException or OrleansException or TimeoutException)
        {
            return null;
        }
    }
}
