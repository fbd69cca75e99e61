using System.Collections.Concurrent;
using Grid.Cluster.Tests.Embedding;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Elastic;

/// <summary>Checks that stopping the last silo loses the data unless it is on disk.</summary>
public sealed class LastSiloTests
{
    [Fact]
    public async Task It_reports_how_its_data_is_stored_for_the_next_start()
    {
        ConcurrentQueue<string> log = new();
        IHost host = EmbeddedHost.BuildSilo(log, "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=4");
        await host.StartAsync(TestContext.Current.CancellationToken);
        await EmbeddedHost.GridOf(host).GetKeyspace<string, int>("a").SetAsync("key", 1, cancellationToken: TestContext.Current.CancellationToken);
        await EmbeddedHost.StopAsync(host);
        string printed = Assert.Single(log, static line => line.StartsWith("No other silo remains", StringComparison.Ordinal));
        Assert.Contains("'grid backup DIRECTORY'", printed, StringComparison.Ordinal);
        Assert.Contains("Grid:DataDirectory", printed, StringComparison.Ordinal);
    }
}
