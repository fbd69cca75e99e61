using System.Globalization;
using Grid.Server.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Grid.Server.Telemetry;

/// <summary>
/// Traces a command's requests if the standard OpenTelemetry variables enable it, so that a manual write can be followed from the command
/// to the replicas' acknowledgements.
/// </summary>
internal static class ToolTelemetry
{
    /// <summary>Registers tracing if a trace exporter is configured.</summary>
    public static void Add(HostApplicationBuilder builder, string clusterId)
    {
        OtelVariables variables = OtelVariables.From(new TelemetrySettings(), Environment.GetEnvironmentVariables());
        if (!variables.Exports(OtelVariables.Signal.Traces))
            return;
        builder.Configuration.AddInMemoryCollection(variables.All);
        builder.Services.AddOpenTelemetry()
            .ConfigureResource(resource => resource
                .AddService("grid-tool", serviceNamespace: clusterId, serviceInstanceId: Environment.ProcessId.ToString(CultureInfo.InvariantCulture))
                .AddEnvironmentVariableDetector())
            .WithTracing(traces => traces.AddGridInstrumentation().AddOtlpExporter(options => variables.ApplyTo(options, OtelVariables.Signal.Traces)));
    }
}
