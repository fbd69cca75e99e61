using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Kubernetes;
using Grid.Silo;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Stores;

/// <summary>Tests an application whose metadata is in Kubernetes.</summary>
public sealed class KubernetesSiloTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silo_restores_deleted_objects()
    {
        await using FakeApiServer server = await FakeApiServer.StartAsync();
        HostApplicationBuilder builder = CreateBuilder();
        builder.Services.AddSingleton(_ => server.Connect());
        builder.UseOrleans(static silo => silo.UseKubernetesMetadata("shop"));
        builder.AddGrid();
        using IHost host = builder.Build();
        await host.StartAsync(Token);
        IGrid grid = EmbeddedHost.GridOf(host);
        await grid.GetKeyspace<string, string>("carts").SetAsync("a", "tea", cancellationToken: Token);
        await grid.ConfigureKeyspaceAsync("carts", new KeyspaceSettings { EntriesMax = 10 }, Token);
        string[] required =
        [
            "configmaps/shop.cluster.0", "configmaps/shop.members.grid", "configmaps/shop.shard-record.0", "configmaps/shop.shard-record.1",
            "secrets/shop.keyspaces.0",
        ];
        Assert.Empty(required.Except(server.Paths));

        server.DeleteAll();

        await Until.TrueAsync(() => !required.Except(server.Paths).Any(), () => $"only these exist: {string.Join(", ", server.Paths)}");
        Assert.Equal("tea", (await grid.GetKeyspace<string, string>("carts").GetAsync("a", cancellationToken: Token)).Value);
        await host.StopAsync(Token);
    }

    [Theory]
    [InlineData("")]
    [InlineData("Shop")]
    [InlineData("shop.eu")]
    [InlineData("shop\n")]
    [InlineData("-shop")]
    public void An_invalid_name_is_refused(string name) => Assert.Contains(
        "lowercase letters",
        Assert.Throws<ArgumentException>(() => CreateBuilder().UseOrleans(silo => silo.UseKubernetesMetadata(name))).Message);

    [Fact]
    public void A_call_after_AddGrid_is_refused() => Assert.Contains("before AddGrid()", Assert.Throws<InvalidOperationException>(
        static () => CreateBuilder().AddGrid().UseOrleans(static silo => silo.UseKubernetesMetadata("shop"))).Message);

    [Fact]
    public void A_process_outside_a_pod_is_refused()
    {
        Assert.SkipWhen(k8s.KubernetesClientConfiguration.IsInCluster(), "The tests run in a pod.");
        OrleansConfigurationException failure =
            Assert.Throws<OrleansConfigurationException>(static () => ApiServer.OfPod(TimeProvider.System));
        Assert.Contains("no service account token", failure.Message);
    }

    private static HostApplicationBuilder CreateBuilder()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine(["Silo:Address=127.0.0.1", "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2"]);
        return builder;
    }
}
