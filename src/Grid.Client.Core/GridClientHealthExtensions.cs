using Grid.Client.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Grid.Client;

/// <summary>Extension methods that add a health check for the client's cluster.</summary>
public static class GridClientHealthExtensions
{
    private static readonly TimeSpan TimeoutDefault = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Adds a health check that verifies that every shard responds to this client. In a silo, the <c>AddGrid()</c> check gives more detail.
    /// </summary>
    /// <param name="builder">The health checks builder.</param>
    /// <param name="name">The name of the check.</param>
    /// <param name="unreachable">The status to report when a shard does not respond. An <see cref="GridClientOptions.Optional"/> client
    /// reports <see cref="HealthStatus.Degraded"/> in place of <see cref="HealthStatus.Unhealthy"/>.</param>
    /// <param name="tags">Tags for filtering health checks.</param>
    /// <param name="timeout">The timeout of the check, from 1 ms to 1 day, or null for 5 s.</param>
    public static IHealthChecksBuilder AddGridClient(
        this IHealthChecksBuilder builder, string name = "grid-client", HealthStatus unreachable = HealthStatus.Unhealthy, IEnumerable<string>? tags = null, TimeSpan? timeout = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new HealthCheckRegistration(name, services => new ClientHealthCheck(services.GetRequiredService<IGrid>(), timeout ?? TimeoutDefault), unreachable, tags));
    }
}
