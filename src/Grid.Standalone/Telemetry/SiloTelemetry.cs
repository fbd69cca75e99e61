using System.Reflection;
using Grid.Admin;
using Grid.Server.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OpenTelemetry;
using OpenTelemetry.Logs;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Grid.Server.Telemetry;

/// <summary>Exports a silo's metrics, traces and logs as specified by the configuration and the standard OpenTelemetry variables.</summary>
internal static class SiloTelemetry
{
    private static readonly string[] Meters = ["Microsoft.Orleans", "System.Runtime"];

    /// <summary>Registers telemetry. Signals without an exporter are not collected.</summary>
    public static void Add(HostApplicationBuilder builder, ServerSettings settings)
    {
        OtelVariables variables = OtelVariables.From(settings.Telemetry, Environment.GetEnvironmentVariables());
        builder.Configuration.AddInMemoryCollection(variables.All);
        builder.Services.AddSingleton(variables);
        OpenTelemetryBuilder telemetry = builder.Services.AddOpenTelemetry().ConfigureResource(resource => Describe(resource, settings));
        bool scraped = MetricsEndpoint.IsServed(settings.Telemetry, variables) && settings.HttpPort != 0;
        if (scraped || variables.Exports(OtelVariables.Signal.Metrics))
        {
            int shards = settings.Grid.ShardCount;
            builder.Services.AddGridQueueMetrics();
            telemetry.WithMetrics(metrics =>
            {
                metrics.AddGridInstrumentation().AddMeter(Meters).AddView(instrument => SeriesLimits.ViewOf(instrument, shards));
                if (scraped)
                    metrics.AddPrometheusExporter();
                if (variables.Exports(OtelVariables.Signal.Metrics))
                    ExportMetrics(metrics, variables);
            });
        }

        if (variables.Exports(OtelVariables.Signal.Traces))
            telemetry.WithTracing(traces => traces.AddGridInstrumentation().AddOtlpExporter(options => variables.ApplyTo(options, OtelVariables.Signal.Traces)));
        if (variables.Exports(OtelVariables.Signal.Logs))
        {
            telemetry.WithLogging(logs => logs.AddOtlpExporter(options => variables.ApplyTo(options, OtelVariables.Signal.Logs)), static options =>
            {
                options.IncludeFormattedMessage = true;
                options.IncludeScopes = true;
            });
        }
    }

    /// <summary>This is a separate method so that a silo that exports nothing does not load the exporter and the HTTP client.</summary>
    private static void ExportMetrics(MeterProviderBuilder metrics, OtelVariables variables) =>
        metrics.AddOtlpExporter(options => variables.ApplyTo(options, OtelVariables.Signal.Metrics));

    /// <summary>Sets the resource attributes. OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES take precedence.</summary>
    private static void Describe(ResourceBuilder resource, ServerSettings settings)
    {
        resource.AddService(
            "grid",
            serviceNamespace: settings.Silo.ClusterId,
            serviceVersion: Assembly.GetExecutingAssembly().GetName().Version?.ToString(3),
            serviceInstanceId: settings.Name);
        if (settings.Silo.Zone.Length > 0)
            resource.AddAttributes([new("grid.zone", settings.Silo.Zone)]);
        resource.AddEnvironmentVariableDetector();
    }
}
