using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Grid.Aspire.Hosting;
using Grid.Cluster.Tests.Server;
using StackExchange.Redis;
using Xunit;

#pragma warning disable CS0618 // The replacements of the methods that resolve arguments and variables are still experimental.

namespace Grid.Cluster.Tests.Aspire;

/// <summary>Tests that a service can reference <c>AddRespPort</c> in place of <c>AddRedis</c>.</summary>
[Collection(Processes.Name)]
public sealed class RedisReplacementTests
{
    private readonly IDistributedApplicationBuilder _builder =
        DistributedApplication.CreateBuilder([$"--Grid:ServerDirectory={Path.GetDirectoryName(GridBinary.Path)}"]);

    [Theory]
    [InlineData(1, "grid")]
    [InlineData(3, "cache-balancer")]
    public async Task A_service_gets_the_variables_of_a_Redis_resource_from_an_endpoint(int silos, string owner)
    {
        IResourceBuilder<GridRespResource> cache = _builder.AddGrid("grid", silos).AddRespPort("cache");
        ExecutableResource service = _builder.AddExecutable("service", "service", ".").WithReference(cache).Resource;
        Allocate(owner, "translated", 7000);
        Dictionary<string, string> variables = await service.GetEnvironmentVariableValuesAsync();
        Assert.Equal("translated:7000", variables["ConnectionStrings__cache"]);
        Assert.Equal("translated", variables["CACHE_HOST"]);
        Assert.Equal("7000", variables["CACHE_PORT"]);
        Assert.Equal("redis://translated:7000", variables["CACHE_URI"]);
    }

    /// <summary>Aspire passes on only the state of a container to its children, so a wait for the child itself would never end.</summary>
    [Fact]
    public void A_service_that_waits_for_the_port_waits_only_for_the_grid()
    {
        IResourceBuilder<GridRespResource> cache = _builder.AddGrid("grid").AddRespPort("cache");
        ExecutableResource service = _builder.AddExecutable("service", "service", ".").WaitFor(cache).Resource;
        Assert.Equal(["grid"], service.Annotations.OfType<WaitAnnotation>()
            .Where(static wait => wait.Resource is not IResourceWithoutLifetime)
            .Select(static wait => wait.Resource.Name)
            .Distinct());
    }

    /// <summary>The silos use the socket code of Windows and macOS, where most app hosts run.</summary>
    [Fact]
    public async Task A_client_is_healthy_after_its_silo_has_stopped()
    {
        int[] ports = Ports.Row(3);
        GridRespResource cache = _builder.AddGrid("grid", silos: 2).AddRespPort("cache", ports[0]).Resource;
        ExecutableResource resource = Allocate("cache-balancer", "127.0.0.1", ports[2]);
        using TemporaryDirectory home = new();
        await using ChildProcess balancer = ChildProcess.Start(resource.Command, await resource.GetArgumentValuesAsync(), home.Sub("app"));

        int[] siloPorts = Ports.Free(4);
        await using ChildProcess first = StartSilo(0);
        await UntilReadyAsync(first);
        string connection = (await cache.ConnectionStringExpression.GetValueAsync(TestContext.Current.CancellationToken))!;
        await using ConnectionMultiplexer redis = await ConnectionMultiplexer.ConnectAsync($"{connection},abortConnect=false,asyncTimeout=60000");
        string value = new('v', 4 << 20);
        await redis.GetDatabase().StringSetAsync("large", value);

        await using ChildProcess second = StartSilo(1);
        await UntilReadyAsync(second);
        first.Terminate();
        await first.ExitAsync(Until.Limit);
        await Until.AnswersAsync("every configured endpoint responds, as Aspire's health check requires", async () =>
        {
            Task pings = Task.WhenAll(redis.GetEndPoints(configuredOnly: true).Select(async at => await redis.GetServer(at).PingAsync()));
            await pings.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            return pings.IsCompletedSuccessfully;
        });
        Assert.Equal(value, await redis.GetDatabase().StringGetAsync("large"));

        ChildProcess StartSilo(int index) => ChildProcess.Start(
            GridBinary.Path,
            [
                "serve", "--join", $"127.0.0.1:{siloPorts[0]}", "--silo-port", $"{siloPorts[index]}", "--http-port", "0",
                "--gateway-port", $"{siloPorts[index + 2]}", "--resp-port", $"{ports[index]}", "--Grid:ShardCount=2",
                "--Grid:DrainMs=90000", GridProcesses.NoFreezes,
            ],
            home.Sub($"silo-{index}"),
            new Dictionary<string, string> { ["GRID_PORTABLE_SOCKETS"] = "1" });
    }

    private static Task UntilReadyAsync(ChildProcess silo) =>
        Until.TrueAsync(() => silo.Output.Contains("set hello world"), () => silo.Output + silo.Errors);

    /// <summary>Assigns the Redis endpoint of a resource, as the app host does.</summary>
    private ExecutableResource Allocate(string name, string host, int port)
    {
        ExecutableResource resource = _builder.Resources.OfType<ExecutableResource>().Single(resource => resource.Name == name);
        EndpointAnnotation endpoint = resource.Annotations.OfType<EndpointAnnotation>().Single(static endpoint => endpoint.Name == "resp");
        endpoint.AllocatedEndpoint = new AllocatedEndpoint(endpoint, host, port, $"{port}");
        return resource;
    }
}
