using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Grid.Silo.Hosting;

/// <summary>Adapts <see cref="GridHealth.Hang"/> to the host's health checks.</summary>
internal sealed class GridLivenessCheck(GridHealth health) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(health.Hang() is { } hang ? HealthCheckResult.Unhealthy(hang) : HealthCheckResult.Healthy("no restart is needed"));
}
