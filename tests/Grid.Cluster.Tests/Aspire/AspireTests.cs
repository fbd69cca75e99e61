using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Orleans;
using Grid.Aspire.Hosting;
using Grid.Client;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.OrleansProviders;
using Grid.Cluster.Tests.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Aspire;

/// <summary>Tests a grid in an app host's model, and checks that its commands and connection string work.</summary>
[Collection(Processes.Name)]
public sealed class AspireTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Stands in for the package's copy of the server.</summary>
    private static string ServerSetting => $"--Grid:ServerDirectory={Path.GetDirectoryName(GridBinary.Path)}";

    [Theory]
    [InlineData(true, "grid", "dotnet")]
    [InlineData(true, "/opt/grid", "/opt/grid")]
    [InlineData(false, "grid", "grid")]
    public void The_server_of_the_package_runs_unless_another_is_named(bool hasServer, string command, string expected)
    {
        IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder(hasServer ? [ServerSetting] : []);
        builder.AddGrid("grid", silos: 2, command: command);
        Assert.Equal([expected, expected], builder.Resources.OfType<ExecutableResource>().Select(static silo => silo.Command));
    }

    [Fact]
    public void Each_silo_has_ports_of_its_own_a_health_check_and_an_admin_page()
    {
        IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder([]);
        IResourceBuilder<GridResource> grid = builder.AddGrid("cache", silos: 3, port: 31000);
        ExecutableResource[] silos = [.. builder.Resources.OfType<ExecutableResource>()];
        Assert.Equal(["cache", "cache-2", "cache-3"], silos.Select(static silo => silo.Name));
        Assert.Same(grid.Resource, silos[0]);
        Assert.All(silos[1..], silo => Assert.Same(grid.Resource, Assert.IsType<GridSiloResource>(silo).Parent));
        for (int i = 0; i < silos.Length; i++)
        {
            Dictionary<string, EndpointAnnotation> endpoints = silos[i].Annotations.OfType<EndpointAnnotation>().ToDictionary(static endpoint => endpoint.Name);
            Assert.Equal((31000 + i, 31100 + i, null), (endpoints["gateway"].Port, endpoints["silo"].Port, endpoints["http"].Port));
            Assert.Equal((false, false, true), (endpoints["gateway"].IsProxied, endpoints["silo"].IsProxied, endpoints["http"].IsProxied));
            Assert.Single(silos[i].Annotations.OfType<HealthCheckAnnotation>());
        }
    }

    [Fact]
    public void Redis_clients_get_a_port_on_each_silo_and_a_connection_string()
    {
        IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder([]);
        IResourceBuilder<GridRespResource> cache = builder.AddGrid("grid", silos: 2).AddRespPort("cache", port: 7000);
        Assert.Equal(
            "{cache-balancer.bindings.resp.host}:{cache-balancer.bindings.resp.port}", cache.Resource.ConnectionStringExpression.ValueExpression);
        Assert.Equal([7000, 7001, null], builder.Resources.OfType<ExecutableResource>()
            .Select(static silo => silo.Annotations.OfType<EndpointAnnotation>().Single(static endpoint => endpoint.Name == "resp").Port));
    }

    [Theory]
    [InlineData(0, "Healthy Healthy Healthy")]
    [InlineData(1, "Healthy Unhealthy Healthy")]
    [InlineData(-1, "Unhealthy Unhealthy Unhealthy")]
    public async Task A_stopped_silo_does_not_make_the_others_unhealthy(int stopped, string expected)
    {
        WebApplicationBuilder web = WebApplication.CreateEmptyBuilder(new());
        web.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        await using WebApplication ready = web.Build();
        ready.Run(static http =>
        {
            http.Response.StatusCode = http.Request.Path == "/healthz/ready" ? 200 : 404;
            return Task.CompletedTask;
        });
        await ready.StartAsync(Token);
        using Socket refused = EmbeddedHost.BindRefused();

        IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder([]);
        builder.AddGrid("grid", silos: 3);
        ExecutableResource[] silos = [.. builder.Resources.OfType<ExecutableResource>()];
        foreach ((int i, ExecutableResource silo) in silos.Index())
        {
            int port = stopped == i || stopped < 0 ? ((IPEndPoint)refused.LocalEndPoint!).Port : new Uri(ready.Urls.Single()).Port;
            EndpointAnnotation endpoint = silo.Annotations.OfType<EndpointAnnotation>().Single(static endpoint => endpoint.Name == "http");
            endpoint.AllocatedEndpoint = new AllocatedEndpoint(endpoint, "127.0.0.1", port);
        }

        await using DistributedApplication app = builder.Build();
        HealthCheckService health = app.Services.GetRequiredService<HealthCheckService>();
        HealthStatus[] statuses = await Task.WhenAll(silos.Select(async silo =>
        {
            // Aspire evaluates a resource's own checks together with those of its ancestors.
            Assert.True(silo.TryGetAnnotationsIncludingAncestorsOfType(out IEnumerable<HealthCheckAnnotation>? checks));
            return (await health.CheckHealthAsync(check => checks.Any(annotation => annotation.Key == check.Name), Token)).Status;
        }));
        Assert.Equal(expected, string.Join(' ', statuses));
    }

    [Fact]
    public async Task A_reference_gives_one_connection_string_for_clients_and_silos()
    {
        IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder([]);
        IResourceBuilder<GridResource> grid = builder.AddGrid("grid", silos: 2);
        IResourceBuilder<ExecutableResource> service = builder.AddExecutable("service", "service", ".").WithReference(grid);
#pragma warning disable CS0618 // The replacement API is still experimental.
        Dictionary<string, string> environment = await service.Resource.GetEnvironmentVariableValuesAsync();
#pragma warning restore CS0618
        Assert.Equal("gateways=127.0.0.1:30000,127.0.0.1:30001;silos=127.0.0.1:30100,127.0.0.1:30101;cluster=grid;service=grid", environment["ConnectionStrings__grid"]);
    }

    [Fact]
    public async Task The_silos_that_it_starts_are_the_cluster_that_the_string_names()
    {
        int[] ports = Ports.Row(104);
        IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder([ServerSetting]);
        IResourceBuilder<GridResource> grid = builder.AddGrid("cache", silos: 2, port: ports[0]).WithEnvironment("GRID__Grid__ShardCount", "8");
        List<ChildProcess> silos = [];
        using TemporaryDirectory folder = new();
        try
        {
            foreach ((ExecutableResource silo, int http) in builder.Resources.OfType<ExecutableResource>().Zip(ports[102..]))
            {
                // Like the app host, give the silo a target port behind the proxy port.
                EndpointAnnotation endpoint = silo.Annotations.OfType<EndpointAnnotation>().Single(static endpoint => endpoint.Name == "http");
                endpoint.AllocatedEndpoint = new AllocatedEndpoint(endpoint, "localhost", http, http.ToString(CultureInfo.InvariantCulture));
#pragma warning disable CS0618 // The replacement API is still experimental.
                string[] arguments = await silo.GetArgumentValuesAsync();
                Dictionary<string, string> environment = await silo.GetEnvironmentVariableValuesAsync();
#pragma warning restore CS0618

                // This file replaces the one next to the binary and does not configure clustering. No silo is frozen in this test, so a
                // stalled silo must not be declared dead.
                string home = folder.Sub(silo.Name);
                await File.WriteAllTextAsync(Path.Combine(home, "silo.json"), """{ "Grid": { "Replicas": 1, "ProbesMissedMax": 10 } }""", Token);
                silos.Add(ChildProcess.Start(silo.Command, arguments, home, environment.Where(static pair => pair.Key.StartsWith("GRID__", StringComparison.Ordinal)).ToDictionary()));
            }

            await Task.WhenAll(silos.Select((silo, i) => ManifestSilo.UntilAsync($"http://127.0.0.1:{ports[102 + i]}/healthz/ready", HttpStatusCode.OK, silo)));
            string connection = (await grid.Resource.ConnectionStringExpression.GetValueAsync(Token))!;
            using IHost client = EmbeddedHost.Build(static host => host.AddGridClient("cache"), $"ConnectionStrings:cache={connection}");
            await client.StartAsync(Token);
            await EmbeddedHost.GridOf(client).GetKeyspace<string, int>("a").SetAsync("key", 1, cancellationToken: Token);

            // Through the Orleans integration, one service is a third silo that stores its grain state in the grid, and another is an
            // Orleans client.
            OrleansService orleans = builder.AddOrleans("orleans").WithClusterId("given").WithServiceId("given").WithClustering(grid).WithGrainStorage("Default", grid)
                .WithReminders(grid);
            string[] shop = await SettingsOfAsync(builder.AddExecutable("shop", "shop", ".").WithReference(orleans)), desk = await SettingsOfAsync(builder.AddExecutable("desk", "desk", ".").WithReference(orleans.AsClient()));
            IHost member = EmbeddedHost.Build(
                static host => host.UseOrleans(static silo =>
                    silo.Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = GrainSilo.ReminderPeriod)),
                [.. shop, "Grid:ShardCount=8", "Grid:BootstrapSilos=2", "Grid:ProbesMissedMax=10"]);
            await member.StartAsync(Token);
            Assert.Equal(1, (await EmbeddedHost.GridOf(member).GetKeyspace<string, int>("a").GetAsync("key", cancellationToken: Token)).Value);
            Assert.Equal(3, await member.Services.GetRequiredService<IGrainFactory>().GetGrain<IAccountGrain>("ada").AddAsync(3));

            // Orleans assigns two thirds of the reminders to the grid's own silos, which do not have the grain's class.
            IGrainFactory grains = member.Services.GetRequiredService<IGrainFactory>();
            await Task.WhenAll(Enumerable.Range(0, 12).Select(async number =>
            {
                IAccountGrain account = grains.GetGrain<IAccountGrain>($"reminded-{number}");
                await account.RemindAsync("pay");
                await Until.AnswersAsync("the reminder fires", async () => await account.RemindedAsync() == "pay");
                await account.ForgetAsync("pay");
            }));

            using IHost visitor = EmbeddedHost.Build(static host => host.UseOrleansClient(static orleans => orleans.AddGridClient()), desk);
            await visitor.StartAsync(Token);
            Assert.Equal(1, (await EmbeddedHost.GridOf(visitor).GetKeyspace("orleans:Default").GetStatisticsAsync(cancellationToken: Token)).Entries);
            await visitor.StopAsync(Token);
            await EmbeddedHost.StopAsync(member);
            await client.StopAsync(Token);
        }
        finally
        {
            foreach (ChildProcess silo in silos)
                await silo.DisposeAsync();
        }
    }

    /// <summary>Returns the settings that the app host passes to a service, including its listen addresses.</summary>
    private static async Task<string[]> SettingsOfAsync(IResourceBuilder<ExecutableResource> service)
    {
        foreach (EndpointAnnotation endpoint in service.Resource.Annotations.OfType<EndpointAnnotation>())
        {
            int port = Ports.Free(1)[0];
            endpoint.AllocatedEndpoint = new AllocatedEndpoint(endpoint, "localhost", port, port.ToString(CultureInfo.InvariantCulture));
        }

#pragma warning disable CS0618 // The replacement API is still experimental.
        Dictionary<string, string> environment = await service.Resource.GetEnvironmentVariableValuesAsync();
#pragma warning restore CS0618
        return [.. environment.Select(static pair => $"{pair.Key.Replace("__", ":", StringComparison.Ordinal)}={pair.Value}")];
    }

    [Fact]
    public async Task A_client_with_a_missing_connection_string_does_not_start()
    {
        using IHost client = EmbeddedHost.Build(static host => host.AddGridClient("cache"));
        OptionsValidationException missing = await Assert.ThrowsAsync<OptionsValidationException>(() => client.StartAsync(Token));
        Assert.StartsWith("ConnectionStrings:cache is not set", missing.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, 30000)]
    [InlineData(101, 30000)]
    [InlineData(1, 0)]
    [InlineData(1, 65500)]
    public void Silos_and_ports_that_cannot_be_are_refused(int silos, int port) =>
        Assert.Throws<ArgumentOutOfRangeException>(() => DistributedApplication.CreateBuilder([]).AddGrid("grid", silos, port));
}
