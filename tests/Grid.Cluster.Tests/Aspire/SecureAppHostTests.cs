using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Grid.Aspire.Hosting;
using Grid.Client;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Xunit;

#pragma warning disable CS0618 // The replacements of the methods that resolve arguments and variables are still experimental.

namespace Grid.Cluster.Tests.Aspire;

/// <summary>Runs the package's example on silos that have the settings files of <c>grid init</c>.</summary>
[Collection(Processes.Name)]
public sealed class SecureAppHostTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_grid_becomes_healthy_and_serves_the_service_that_references_it()
    {
        int[] ports = Ports.Row(106);
        IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder(["--Logging:LogLevel:Default=None"]);
        IResourceBuilder<GridResource> grid = builder.AddGrid("grid", silos: 3, port: ports[0]);
        ExecutableResource[] silos = [.. builder.Resources.OfType<ExecutableResource>()];
        ExecutableResource shop = builder.AddExecutable("shop", "shop", ".").WithReference(grid).WaitFor(grid).Resource;

        await using SecureCluster cluster = await SecureCluster.CreateAsync(
            "--Silo:Address=127.0.0.1", "--Grid:ShardCount=2", $"--{EmbeddedHost.LongTimeout}", GridProcesses.NoFreezes);
        foreach ((int index, ExecutableResource silo) in silos.Index())
        {
            EndpointAnnotation http = silo.Annotations.OfType<EndpointAnnotation>().Single(static endpoint => endpoint.Name == "http");
            http.AllocatedEndpoint = new AllocatedEndpoint(http, "localhost", ports[103 + index], $"{ports[103 + index]}");
            cluster.StartSilo(index, (await silo.GetArgumentValuesAsync())[1..]);
        }

        Dictionary<string, string?> settings = cluster.ClientSettings();
        settings["ConnectionStrings:grid"] = (await shop.GetEnvironmentVariableValuesAsync())["ConnectionStrings__grid"];
        await using DistributedApplication app = builder.Build();
        HealthCheckService health = app.Services.GetRequiredService<HealthCheckService>();
        await Until.AnswersAsync("all silos are healthy", IsHealthyAsync, () => cluster.Logs);

        using IHost service = EmbeddedHost.Build(
            static host => host.AddGridClient(), [.. settings.Select(static setting => $"{setting.Key}={setting.Value}")]);
        await service.StartAsync(Token);
        IKeyspace<string, decimal> totals = EmbeddedHost.GridOf(service).GetKeyspace<string, decimal>("totals");
        Assert.Equal(1.5m, await totals.IncrementAsync("ada", 1.5m, cancellationToken: Token));
        await service.StopAsync(Token);

        async Task<bool> IsHealthyAsync() =>
            await health.CheckHealthAsync(static check => check.Name.EndsWith("_ready", StringComparison.Ordinal), Token)
                is { Status: HealthStatus.Healthy, Entries.Count: 3 };
    }
}
