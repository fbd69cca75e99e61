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
    public async Task A_query_returns_each_entry_once_through_a_failover_and_the_new_primaries_use_the_indexes()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(4), probeMs: 2 * GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle victim = cluster.PrimaryOf(0);
        IGrid grid = cluster.ServicesOf(cluster.Silos.First(silo => silo != victim)).GetRequiredService<IGrid>();
        IKeyspace<int, Address> addresses = grid.GetKeyspace<int, Address>("addresses", new KeyspaceOptions { Timeout = TimeSpan.FromMinutes(1) });
        await addresses.SetManyAsync([.. Enumerable.Range(0, Orders).Select(static id => KeyValuePair.Create(id, new Address("Oslo", id)))], cancellationToken: Token);
        Assert.Equal(Orders, (await addresses.CreateIndexAsync(a => a.Zip, cancellationToken: Token)).Items);
        IKeyspace<int, Member> members =
            grid.GetKeyspace<int, Member>("members", new KeyspaceOptions { Timeout = TimeSpan.FromMinutes(1) });
        await members.CreateUniqueIndexAsync(m => m.Email, cancellationToken: Token);
        using CancellationTokenSource stop = new();
        Task<List<int>[]> rivals = Task.WhenAll(Enumerable.Range(0, 3).Select(rival => CompeteAsync(members, rival, stop.Token)));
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

        await stop.CancelAsync();
        int[] won = [.. (await rivals).SelectMany(static keys => keys).Order()];
        int[] stored = await members.Query().WithKeys().Select(entry => entry.Key).ToArrayAsync(Token);
        Assert.Equal(won, stored.Order());
        Assert.Equal(Enumerable.Range(0, won.Length), won.Select(static key => key / 3));
    }

    /// <summary>Tries to take one address after another, and returns the keys of the writes that succeeded.</summary>
    private static async Task<List<int>> CompeteAsync(IKeyspace<int, Member> members, int rival, CancellationToken stop)
    {
        List<int> won = [];
        for (int address = 0; !stop.IsCancellationRequested; await Task.Delay(10, Token))
        {
            int key = (3 * address) + rival;
            try
            {
                await members.SetAsync(key, new Member($"{address}"), cancellationToken: Token);
                won.Add(key);
                address++;
            }
            catch (GridDuplicateException)
            {
                address++;
            }
            catch (GridException outage) when (outage is GridOverloadedException or GridUnavailableException)
            {
                // The write had no effect, and is repeated.
            }
        }

        return won;
    }
}
