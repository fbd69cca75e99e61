#region metrics
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
#region metrics
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
#endregion
using Xunit;

namespace Grid.Examples;

/// <summary>Exporting Grid's metrics and traces with the application's own.</summary>
public sealed class Metrics
{
    [Fact]
    public async Task The_application_sends_the_grids_metrics_with_its_own()
    {
        using Collector collector = new();
        string[] args = [$"--OTEL_EXPORTER_OTLP_ENDPOINT={collector.Address}", "--OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf", "--OTEL_METRIC_EXPORT_INTERVAL=200"];
        await Program.RunAsync(PrintedProgram, args, async host =>
        {
            await host.Services.GetRequiredService<Client.IGrid>().GetKeyspace<string, int>("metered").SetAsync("a", 1);
            await collector.WaitForText("/v1/metrics", "grid.");
        });
    }

    private static async Task PrintedProgram(string[] args)
    {
        #region metrics
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.Services.AddOpenTelemetry()
            .WithMetrics(metrics => metrics.AddGridInstrumentation())
            .WithTracing(traces => traces.AddGridInstrumentation())
            .UseOtlpExporter();
        WebApplication app = builder.Build();
        await app.RunAsync();
        #endregion
    }
}
