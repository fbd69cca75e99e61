using Orleans.TestingHost;

namespace Grid.Cluster.Tests;

/// <summary>Ends in-process clusters.</summary>
internal static class TestClusterRelease
{
    /// <summary>
    /// Disposes a cluster, and makes it unreachable. Orleans forces a full collection whenever a silo starts, which takes longer with every
    /// silo that is still in the heap.
    /// </summary>
    public static async Task ReleaseAsync(this InProcessTestCluster cluster)
    {
        await cluster.DisposeAsync();

        // Only this call removes the cluster's handler of AppDomain.UnhandledException.
        await cluster.StopAllSilosAsync();
    }
}
