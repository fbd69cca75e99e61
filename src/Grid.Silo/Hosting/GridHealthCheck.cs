using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Grid.Silo.Hosting;

/// <summary>Adapts <see cref="GridHealth"/> to the host's health checks.</summary>
internal sealed class GridHealthCheck(GridHealth health) : IHealthCheck
{
    /// <inheritdoc/>
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        if (health.Hang() is { } hang)
            return Task.FromResult(HealthCheckResult.Unhealthy(hang));
        IReadOnlyList<string> problems = health.Obstacles();
        return Task.FromResult(problems.Count == 0
            ? HealthCheckResult.Healthy("the silo is ready")
            : new HealthCheckResult(context.Registration.FailureStatus, problems[0], data: new Dictionary<string, object> { ["obstacles"] = problems }));
    }
}
