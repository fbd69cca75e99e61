using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Kubernetes;
using Grid.Silo;
using Grid.Silo.Membership;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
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

        // The silo learns the membership table with its first poll. A whole round of polls has fewer requests than this.
        int requests = server.Requests;
        await Until.TrueAsync("the silo has polled", () => server.Requests > requests + 10);
        server.DeleteAll();

        await Until.TrueAsync(() => !required.Except(server.Paths).Any(), () => $"only these exist: {string.Join(", ", server.Paths)}");
        Assert.Equal("tea", (await grid.GetKeyspace<string, string>("carts").GetAsync("a", cancellationToken: Token)).Value);
        await host.StopAsync(Token);
    }

    /// <summary>Without <see cref="SharedStore"/>, the silo treats the table like that of any Orleans provider.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_silo_joins_after_the_loss_of_a_member_that_had_no_copies(bool isSharedStore)
    {
        await using FakeApiServer server = await FakeApiServer.StartAsync();
        using TcpListener silent = new(IPAddress.Loopback, 0);
        silent.Start();
        HostApplicationBuilder builder = CreateBuilder();
        builder.Services.AddSingleton(_ => server.Connect());
        builder.UseOrleans(static silo => silo.UseKubernetesMetadata("shop"));
        builder.AddGrid(static grid => grid.MaxPauseMs = 1000);
        if (!isSharedStore)
            builder.Services.RemoveAll<SharedStore>();
        using IHost host = builder.Build();
        IMembershipTable table = ActivatorUtilities.CreateInstance<KubernetesMembershipTable>(host.Services);
        DateTime lostAt = DateTime.UtcNow.AddHours(-1);
        SiloAddress lost = SiloAddress.New((IPEndPoint)silent.LocalEndpoint, 1);
        MembershipEntry row = new() { SiloAddress = lost, Status = SiloStatus.Active, StartTime = lostAt, IAmAliveTime = lostAt };
        Assert.True(await table.InsertRowAsync(row, (await table.ReadAllAsync(Token)).Version.Next(), Token));

        await Until.OverAsync("the silo joins", host.StartAsync(Token));

        Assert.Equal(SiloStatus.Dead, (await table.ReadAllAsync(Token)).TryGet(lost)!.Item1.Status);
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
