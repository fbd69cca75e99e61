using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Grid.Testing;
using Grid.Transport.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests the replication connection between hosts that use real sockets.</summary>
public sealed class PairSocketTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Replication_uses_it_and_falls_back_to_grain_calls(bool isEncrypted, bool isBlocked)
    {
        using TemporaryDirectory home = new();
        using Counters counters = new();

        // Silos remember their peers by cluster name, so use a unique name to avoid the peers of another run.
        string[] settings = [$"Silo:ClusterId={Guid.NewGuid():N}", "Grid:ShardCount=8", "Grid:Replicas=1", "Grid:MinInSync=1", EmbeddedHost.LongTimeout];
        if (isEncrypted)
        {
            TestAuthority authority = new(home.Sub("authority"));
            settings = [.. settings, $"Security:Certificate={authority.Issue("silo")}", $"Security:Authority={authority.Root}"];
        }

        IHost first = await StartAsync(counters, isBlocked, settings);
        IHost second = await StartAsync(counters, isBlocked, [.. settings, $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}"]);
        IKeyspace<int, int> keyspace = EmbeddedHost.GridOf(first).GetKeyspace<int, int>("keys");
        CallOptions longTimeout = new() { Timeout = Until.Limit };
        int key = 0;
        await Until.AnswersAsync("replication goes as it should", async () =>
        {
            for (int i = 0; i < 20; i++)
                await keyspace.SetAsync(++key, key, options: longTimeout, cancellationToken: Token);
            return counters.Total("grid.replication.calls") > 100 && (isBlocked || counters.Total("grid.replication.direct") > 100);
        });
        Assert.Equal(isBlocked, counters.Total("grid.replication.direct") == 0);
        await EmbeddedHost.StopAsync(second);
        Assert.True((await keyspace.GetAsync(key, longTimeout, Token)).Found);
        await EmbeddedHost.StopAsync(first);
    }

    /// <param name="counters">The counters to record to.</param>
    /// <param name="isBlocked">Whether the port accepts only Orleans traffic.</param>
    /// <param name="settings">The silo's settings.</param>
    private static async Task<IHost> StartAsync(Counters counters, bool isBlocked, string[] settings)
    {
        int[] ports = Ports.Free(2);
        IHost silo = EmbeddedHost.Build(
            builder =>
            {
                builder.Services.AddSingleton<IMeterFactory>(counters);
                if (isBlocked)
                {
                    builder.Services.Configure<SiloConnectionOptions>(static options => options.ConfigureSiloInboundConnection(static connection => connection.Use(static next => async context =>
                    {
                        if (!await Handshake.IsNextAsync(context.Transport.Input, context.ConnectionClosed))
                            await next(context);
                    })));
                }

                builder.AddGrid();
            },
            [$"Silo:SiloPort={ports[0]}", $"Silo:GatewayPort={ports[1]}", .. settings]);
        await silo.StartAsync(Token);
        return silo;
    }
}
