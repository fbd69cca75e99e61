using Grid.Server.Configuration;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry.Metrics;

namespace Grid.Server.Telemetry;

/// <summary>The <c>/metrics</c> endpoint for Prometheus.</summary>
internal static class MetricsEndpoint
{
    private const string Path = "/metrics";

    /// <summary>Returns whether the <c>Telemetry</c> section or the environment enables the endpoint.</summary>
    public static bool IsServed(TelemetrySettings settings, OtelVariables variables) => settings.Prometheus || variables.AsksForPrometheus;

    /// <summary>Adds the endpoint to the silo's HTTP listener if it is enabled.</summary>
    /// <param name="web">The listener's pipeline.</param>
    /// <param name="settings">The <c>Telemetry</c> section.</param>
    /// <param name="silo">The services of the silo's host.</param>
    public static void Use(IApplicationBuilder web, TelemetrySettings settings, IServiceProvider silo)
    {
        if (!IsServed(settings, silo.GetRequiredService<OtelVariables>()))
            return;
        MeterProvider meters = silo.GetRequiredService<MeterProvider>();
        web.UseOpenTelemetryPrometheusScrapingEndpoint(meters, predicate: null, Path, configureBranchedPipeline: null, optionsName: null);
    }
}
