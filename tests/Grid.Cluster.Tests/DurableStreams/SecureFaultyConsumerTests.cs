using Grid.Client;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SecureFaultyConsumerTests
{
    [Fact]
    public async Task A_faulty_consumer_harms_only_itself_on_a_separate_cluster_with_TLS_and_users()
    {
        await using SecureCluster cluster = await SecureCluster.StartAsync("--Grid:ShardCount=4", GridProcesses.NoFreezes);
        await cluster.AddUserAsync("shop", "secret", "orleans:streams:events=data", "orleans:Default=data");
        string[] settings = [.. cluster.ClientSettings("shop", "secret").Select(static setting => $"{setting.Key}={setting.Value}")];
        using IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), settings);
        await client.StartAsync(TestContext.Current.CancellationToken);
        await using (FaultyConsumerScenario scenario = new(EmbeddedHost.GridOf(client), seed: 2))
            await scenario.RunAsync();
        await client.StopAsync(TestContext.Current.CancellationToken);
    }
}
