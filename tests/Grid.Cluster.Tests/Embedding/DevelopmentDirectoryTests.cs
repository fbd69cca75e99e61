using System.Collections.Concurrent;
using System.Net;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests a data directory together with <c>UseLocalhostClustering()</c>.</summary>
public sealed class DevelopmentDirectoryTests : IDisposable
{
    private readonly TemporaryDirectory _home = new();
    private readonly ConcurrentQueue<string> _log = new();
    private readonly int[] _ports = Ports.Free(4);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task A_single_silo_has_its_data_after_each_restart()
    {
        for (long starts = 1; starts <= 3; starts++)
        {
            IHost host = await StartAsync(0);
            Assert.Equal(starts, await CountAsync(host));
            await EmbeddedHost.StopAsync(host);
        }

        Assert.DoesNotContain(_log, static line => line.Contains("accept-loss") || line.Contains("UseLocalhostClustering()"));
    }

    [Fact]
    public async Task A_second_silo_warns_and_keeps_the_first_from_resuming_alone()
    {
        using IHost first = await StartAsync(0);
        await CountAsync(first);
        DevelopmentRestart restart = first.Services.GetRequiredService<DevelopmentRestart>();
        Assert.True(restart.MayResume);

        using IHost second = await StartAsync(2);

        Assert.Single(_log, static line => line.Contains("Remove UseLocalhostClustering()"));
        await Until.TrueAsync("the first silo has noticed the second", () => !restart.MayResume);
        await second.StopAsync(Token);
        await first.StopAsync(Token);
    }

    private static async Task<long> CountAsync(IHost host) =>
        await EmbeddedHost.GridOf(host).GetKeyspace<string, long>("counters").IncrementAsync("starts", cancellationToken: Token);

    private async Task<IHost> StartAsync(int port)
    {
        IPEndPoint first = new(IPAddress.Loopback, _ports[0]);
        IHost host = EmbeddedHost.Build(
            builder => builder
                .UseOrleans(silo => silo
                    .UseLocalhostClustering(_ports[port], _ports[port + 1], first)
                    .AddGrid(static grid => grid.ShardCount = 2))
                .Logging.AddProvider(new LineLog(_log)),
            $"Grid:DataDirectory={_home.Sub($"data-{port}")}", EmbeddedHost.LongTimeout);
        await host.StartAsync(Token);
        return host;
    }
}
