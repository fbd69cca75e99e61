using System.Net;
using Grid.Client;
using Grid.Client.OrleansInternals;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests that a client starts although a gateway stops responding in TLS, the login, Orleans' handshake or the manifest.</summary>
[Collection(Processes.Name)]
public sealed class StalledHandshakeTests
{
    /// <summary>More than the handshake has, so that the last ones stall the first calls.</summary>
    private const int Steps = 6;

    /// <summary>A client that waits for a stalled response therefore fails the test.</summary>
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromHours(1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_starts_at_whichever_step_a_gateway_stalls()
    {
        await using SecureCluster cluster = await SecureCluster.StartAsync("--Grid:ShardCount=4", GridProcesses.NoFreezes);
        IPEndPoint[] gateways = [.. cluster.Hosts.Select(host => new IPEndPoint(IPAddress.Parse(host), cluster.GatewayPort))];
        await UseAsync(cluster, gateways, preferred: 0, "no stall");
        for (int step = 0; step < Steps; step++)
        {
            // Orleans asks the gateways in turn, so one of these clients asks the stalled one for the manifest.
            int passing = step;
            using StallingGateway stalled = new(gateways[0], _ => passing);
            await Task.WhenAll(Enumerable.Range(0, gateways.Length).Select(preferred =>
                UseAsync(cluster, [stalled.Address, .. gateways[1..]], preferred, $"a stall after {passing} steps")));
        }

        // The only gateway stalls on its first connection, as a silo does that is still compiling its code.
        await Task.WhenAll(Enumerable.Range(0, Steps).Select(async passing =>
        {
            using StallingGateway slow = new(gateways[0], connection => connection == 0 ? passing : int.MaxValue);
            using IHost client = await StartAsync(cluster, [slow.Address], preferred: 0, $"a first connection of {passing} steps");
        }));

        // The healthy gateways always exceed the first connection timeout, as they can on a busy machine.
        await Task.WhenAll(Enumerable.Range(0, Steps).Select(async passing =>
        {
            using StallingGateway stalled = new(gateways[0], _ => passing);
            using StallingGateway slow = new(gateways[1], static _ => int.MaxValue, delay: 1.25 * ConnectTimeout.Min);
            await UseAsync(cluster, [stalled.Address, slow.Address], preferred: 1, $"a slow gateway, and a stall after {passing} steps");
        }));
    }

    private static async Task UseAsync(SecureCluster cluster, IPEndPoint[] gateways, int preferred, string fault)
    {
        using IHost client = await StartAsync(cluster, gateways, preferred, fault);
        await client.Services.GetRequiredService<IGrid>().GetKeyspace<string, int>("stalls")
            .SetAsync(fault, preferred, cancellationToken: Token);
    }

    private static async Task<IHost> StartAsync(SecureCluster cluster, IPEndPoint[] gateways, int preferred, string fault)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddInMemoryCollection(cluster.ClientSettings("admin", cluster.AdminPassword));
        builder.UseOrleansClient(client => client
            .UseStaticClustering(gateways)
            .Configure<ClusterOptions>(static names => names.ClusterId = names.ServiceId = "grid")
            .Configure<GatewayOptions>(options => options.PreferredGatewayIndex = preferred)
            .Configure<ClientMessagingOptions>(static messaging => messaging.ResponseTimeout = ResponseTimeout)
            .UseConnectionRetryFilter(static (_, cancellation) => Task.Delay(200, cancellation).ContinueWith(
                static pause => pause.IsCompletedSuccessfully, TaskScheduler.Default))
            .AddGridClient(static grid => grid.Timeout = Until.Limit));
        IHost host = builder.Build();
        await Until.OverAsync($"a client starts despite {fault}", host.StartAsync(Token));
        return host;
    }
}
