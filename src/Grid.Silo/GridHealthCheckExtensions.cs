using Grid.Silo.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Grid.Silo;

/// <summary>Adds Grid to an application's health checks.</summary>
public static class GridHealthCheckExtensions
{
    /// <summary>
    /// Adds a health check for this host's silo. It reports healthy when the silo is ready, unhealthy when it is hung, and
    /// <paramref name="notReady"/> otherwise. A ready silo is degraded while a backing store refuses all writes.
    /// The result's data lists the reasons.
    /// </summary>
    /// <param name="builder">The health checks builder.</param>
    /// <param name="name">The name of the check.</param>
    /// <param name="notReady">The status to report while the silo is not ready, for example while it is joining, loading its copies or
    /// draining.</param>
    /// <param name="tags">Tags for filtering health checks.</param>
    public static IHealthChecksBuilder AddGrid(this IHealthChecksBuilder builder, string name = "grid", HealthStatus notReady = HealthStatus.Unhealthy, IEnumerable<string>? tags = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new HealthCheckRegistration(
            name, static services => ActivatorUtilities.CreateInstance<GridHealthCheck>(services), notReady, tags));
    }

    /// <summary>
    /// Adds a health check for a liveness probe. It reports unhealthy when this host's silo has been declared dead, or is hung and a
    /// restart would not lose the last copy of a shard. The state of the other silos does not affect it.
    /// </summary>
    /// <param name="builder">The health checks builder.</param>
    /// <param name="name">The name of the check.</param>
    /// <param name="tags">Tags for filtering health checks.</param>
    public static IHealthChecksBuilder AddGridLiveness(
        this IHealthChecksBuilder builder, string name = "grid-live", IEnumerable<string>? tags = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new HealthCheckRegistration(
            name, static services => new GridLivenessCheck(services.GetRequiredService<GridHealth>()), HealthStatus.Unhealthy, tags));
    }
}
