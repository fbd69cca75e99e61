using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Operations;
using Grid.Server;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Restarts a silo of the cluster that <c>grid init</c> makes.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SecureClusterTests
{
    [Fact]
    public async Task The_write_of_a_user_survives_a_killed_silo()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        await using SecureCluster cluster = await SecureCluster.StartAsync("--Grid:ShardCount=4", GridProcesses.NoFreezes);
        await cluster.AddUserAsync("shop", "secret", "default=data");
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(cluster.ClientSettings("shop", "secret"));
        builder.AddGridClient();
        builder.Services.Configure<GridClientOptions>(static client => client.Timeout = client.ConnectTimeout = Until.Limit);
        using IHost shop = builder.Build();
        await shop.StartAsync(token);
        await shop.Services.GetRequiredService<IGrid>().GetKeyspace<string, string>("default").SetAsync("a", "1", cancellationToken: token);
        await shop.StopAsync(token);

        await cluster.KillAsync(0);
        cluster.StartSilo(0);
        await cluster.WaitUntilReadyAsync();

        Assert.Equal("1", (await cluster.RunAsync("get", "a")).Expect(ExitCode.Done).Output.Trim());
        Assert.Equal(FormatLevels.Current, (await cluster.Admin.Operator.GetStatusAsync()).FormatLevel);
    }
}
