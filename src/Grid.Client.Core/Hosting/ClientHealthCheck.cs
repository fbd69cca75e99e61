using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Grid.Client.Hosting;

/// <summary>Probes every shard and reports those that are unavailable.</summary>
/// <remarks>An optional grid must not fail a probe, by its status or by a slow response, which would stop all of the instances.</remarks>
internal sealed class ClientHealthCheck(IGrid grid, TimeSpan timeout) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        IKeyspace probed = grid.GetKeyspace(OutageTracker.ProbeKeyspace);
        OutageTracker? outages = Keyspace.OutagesOf(probed);
        HealthStatus status = context.Registration.FailureStatus;
        if (outages is { IsOptional: true } && status == HealthStatus.Unhealthy)
            status = HealthStatus.Degraded;
        if (outages is { IsOptional: true, HasOutage: true })
            return new HealthCheckResult(status, outages.CreateRejection().Message);

        // A publisher runs the checks by itself, also while the host starts.
        if (!Keyspace.WhenHousekeepingIsAllowed(probed).IsCompleted)
            return new HealthCheckResult(status, "the silo of this application has not started yet");
        try
        {
            await grid.WaitUntilReadyAsync(timeout, cancellationToken).ConfigureAwait(false);
            return HealthCheckResult.Healthy("all shards are responding");
        }
        catch (GridException missing)
        {
            return new HealthCheckResult(status, missing.Message, missing);
        }
    }
}
