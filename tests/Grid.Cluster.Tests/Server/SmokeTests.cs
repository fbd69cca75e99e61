using Grid.Client;
using Grid.Client.Contracts.Operator;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Runs three silo processes from the ordinary build, without any other program.</summary>
[Trait(Suite.Name, Suite.Smoke)]
public sealed class SmokeTests
{
    private const int Silos = 3;
    private const int Entries = 20_000;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>The entries are written while the first silo is alone, and read after it has been killed.</summary>
    [Fact]
    public async Task Silos_that_join_get_the_data_by_full_sync_and_serve_it_after_a_failover()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await GridProcesses.StartAsync(
            home.Sub("grid"), 1, "--Clustering:Provider=Embedded", "--Grid:ShardCount=6", "--Grid:Replicas=2", "--Grid:MinInSync=0",
            GridProcesses.NoFreezes);
        int[] keys = [.. Enumerable.Range(0, Entries)];
        await Numbers(cluster).SetManyAsync([.. keys.Select(static key => KeyValuePair.Create(key, key))], cancellationToken: Token);

        cluster.StartSilo();
        cluster.StartSilo();
        await cluster.UntilAsync("three silos vote and have a copy of every shard", WaitLimit, IsHealthy);
        (await cluster.RunAsync("digest", "--wait", "60")).Expect(0);

        await cluster.ConnectAsync(1);
        cluster.Silo(0).Kill();
        GridValue<int>[] values = await Numbers(cluster).GetManyAsync(keys, cancellationToken: Token);
        Assert.Equal(keys, values.Where(static value => value.Found).Select(static value => value.Value));
        Assert.Equal(Entries, await Numbers(cluster).DeleteManyAsync(keys, cancellationToken: Token));
    }

    private static IKeyspace<int, int> Numbers(GridProcesses cluster) =>
        cluster.Grid.GetKeyspace<int, int>("numbers", new KeyspaceOptions { Timeout = WaitLimit });

    private static bool IsHealthy(ClusterStatus status) => GridProcesses.IsWhole(status, copies: Silos)
        && status.Records?.Keepers.Count(static voter => voter.State == VoterStates.Votes) == Silos;
}
