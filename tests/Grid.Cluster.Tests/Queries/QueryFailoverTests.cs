using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Tests queries and indexes in a cluster that loses a silo.</summary>
public sealed class QueryFailoverTests
{
    private const int Orders = 6000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_query_returns_each_entry_once_through_a_failover_and_the_new_primaries_use_the_index()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(4), probeMs: 2 * GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle victim = cluster.PrimaryOf(0);
        IGrid grid = cluster.ServicesOf(cluster.Silos.First(silo => silo != victim)).GetRequiredService<IGrid>();
        IKeyspace<int, Address> addresses = grid.GetKeyspace<int, Address>("addresses", new KeyspaceOptions { Timeout = TimeSpan.FromMinutes(1) });
        await addresses.SetManyAsync([.. Enumerable.Range(0, Orders).Select(static id => KeyValuePair.Create(id, new Address("Oslo", id)))], cancellationToken: Token);
        Assert.Equal(Orders, (await addresses.CreateIndexAsync(a => a.Zip, cancellationToken: Token)).Items);
        GridQuery<int, Address> query = addresses.Query().OrderBy(a => a.Zip);

        List<int> zips = [];
        await foreach (int zip in query.Select(a => a.Zip).WithCancellation(Token))
        {
            zips.Add(zip);
            if (zips.Count > 1)
                continue;
            await cluster.UntilHealthyAsync(copies: 2);
            await cluster.KillAsync(victim);
        }

        Assert.Equal(Enumerable.Range(0, Orders), zips);
        QueryPlan? plan = null;
        await Until.AnswersAsync("all shards use the index", async () => (plan = await query.ExplainAsync(Token)) == new QueryPlan("zip", 4, 0), () => $"The plan is {plan}.");
    }
}
