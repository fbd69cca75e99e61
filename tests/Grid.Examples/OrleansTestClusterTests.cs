using Grid.Client;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Examples;

/// <summary>Grid in Orleans' <see cref="InProcessTestCluster"/>, with no clustering or storage of the test's own.</summary>
public sealed class OrleansTestClusterTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task AddGrid_on_the_hosts_forms_one_grid_that_outlives_its_first_silo()
    {
        InProcessTestClusterBuilder builder = new(2);
        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureSiloHost(static (_, host) =>
        {
            host.AddGrid(static grid => (grid.ShardCount, grid.ProbeTimeoutMs, grid.DrainMs) = (4, 5000, 90_000));
            host.Services.Configure<GridClientOptions>(static client => client.Timeout = Program.WaitLimit);
            host.Services.PostConfigure<HostOptions>(static options => options.ShutdownTimeout = Program.WaitLimit);
        });
        await using InProcessTestCluster cluster = builder.Build();
        await cluster.DeployAsync().WaitAsync(Program.WaitLimit, Token);
        (InProcessSiloHandle first, InProcessSiloHandle second) = (cluster.Silos[0], cluster.Silos[1]);
        await KeysOf(first).SetManyAsync([.. Enumerable.Range(0, 50).Select(static n => KeyValuePair.Create(n, n))], cancellationToken: Token);
        await cluster.StopSiloAsync(first).WaitAsync(Program.WaitLimit, Token);
        Assert.Equal(50, (await KeysOf(second).GetStatisticsAsync(cancellationToken: Token)).Entries);
    }

    private static IKeyspace<int, int> KeysOf(InProcessSiloHandle silo) => silo.ServiceProvider.GetRequiredService<IGrid>().GetKeyspace<int, int>("keys");
}
