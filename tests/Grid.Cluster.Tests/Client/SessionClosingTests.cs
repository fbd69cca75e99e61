using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Cluster.Tests.Replication;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Client;

public sealed class SessionClosingTests
{
    /// <summary>Placement depends on the ports, and each silo needs a primary.</summary>
    private const int Shards = 32;

    [Fact]
    public async Task Disposing_a_client_ends_its_sessions_on_primaries_and_replicas()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, GridCluster.Small(Shards));
        await cluster.UntilHealthyAsync(copies: 2);
        IGrid own = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>();
        OperationDispatcher dispatcher = Keyspace.Of(own.GetKeyspace("prices")).Calls.Dispatcher.CreateSession();
        IEnumerable<int> shards = Enumerable.Range(0, Shards);
        await using (GridClient client = new(dispatcher, GridJsonSerializer.Instance))
        {
            KeyValuePair<string, int>[] prices = [.. Enumerable.Range(0, 999).Select(static key => KeyValuePair.Create($"p{key}", key))];
            IKeyspace<string, int> keyspace = client.GetKeyspace<string, int>("prices", new() { Timeout = Until.Limit });
            await keyspace.SetManyAsync(prices, cancellationToken: TestContext.Current.CancellationToken);
            await cluster.UntilDigestsAreEqualAsync(copies: 2);
            await Until.TrueAsync("the client reaches both silos", () =>
                shards.Any(shard => dispatcher.Router.FindLocal(shard) is not null)
                && shards.Any(shard => dispatcher.Router.FindConnection(shard) is not null));
        }

        ulong id = dispatcher.Cluster.Shards!.ClientIds.Single();
        await Until.TrueAsync("all copies have ended the session", () =>
            shards.SelectMany(cluster.CopiesOf).All(hosted => hosted.Use(copy => copy.Sessions.Find(id) is { IsClosed: true })));
    }
}
