using Grid.Client.Contracts.Operator;

namespace Grid.Server.Commands.Status;

/// <summary>Samples the cluster's status so that a handover, or the start of a new cluster, isn't reported as an outage.</summary>
internal static class StatusSamples
{
    public static bool LacksPrimary(ClusterStatus status) => status.Shards.Any(static shard => shard.Primary is null);

    /// <summary>Returns the first sample that isn't transient, or the last one. The cluster sends no notification to wait for.</summary>
    public static async Task<ClusterStatus> UntilSettledAsync(
        Func<Task<ClusterStatus>> ask, Func<ClusterStatus, bool> isTransient, int maxRetries, TimeSpan pause,
        CancellationToken cancellation)
    {
        ClusterStatus status = await ask();
        for (int retries = 0; retries < maxRetries && isTransient(status); retries++)
        {
            await Task.Delay(pause, cancellation);
            status = await ask();
        }

        return status;
    }
}
