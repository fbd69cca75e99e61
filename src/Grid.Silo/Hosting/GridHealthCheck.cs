using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Grid.Silo.Hosting;

/// <summary>Adapts <see cref="GridHealth"/> to the host's health checks.</summary>
internal sealed class GridHealthCheck(GridHealth health, GridSettings settings) : IHealthCheck
{
    /// <inheritdoc/>
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        if (health.Hang() is { } hang)
            return Task.FromResult(HealthCheckResult.Unhealthy(hang));
        IReadOnlyList<string> problems = health.Obstacles();
        if (problems.Count == 0 && health.Degradations() is [string first, ..] degradations)
            return Task.FromResult(HealthCheckResult.Degraded(first, data: new Dictionary<string, object> { ["problems"] = degradations }));
        return Task.FromResult(problems.Count == 0
            ? CheckStores()
            : new HealthCheckResult(context.Registration.FailureStatus, problems[0], data: new Dictionary<string, object> { ["obstacles"] = problems }));
    }

    /// <summary>All instances have the same stores, so a failed probe would take the whole application out of service.</summary>
    private HealthCheckResult CheckStores()
    {
        string[] refusals =
        [
            .. from store in settings.Current.Routing.Backed?.AsEnumerable() ?? []
               let reason = store.Value.Problem ?? store.Value.Rules?.Refusal
               where reason is not null
               select $"keyspace '{store.Key}' refuses calls: {reason}",
        ];
        return refusals.Length == 0
            ? HealthCheckResult.Healthy("the silo is ready")
            : HealthCheckResult.Degraded(refusals[0], data: new Dictionary<string, object> { ["stores"] = refusals });
    }
}
