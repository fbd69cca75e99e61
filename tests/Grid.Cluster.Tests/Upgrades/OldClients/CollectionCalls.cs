using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>Calls for collections, topics, queries and indexes.</summary>
internal static class CollectionCalls
{
    public static async Task RunAsync(IGrid grid, string name)
    {
        await UseCollectionsAsync(grid.GetKeyspace($"{name}-collections"));
        await QueryAsync(grid.GetKeyspace<int, Purchase>($"{name}-purchases"));

        ITopic<int> topic = grid.GetTopic<int>(name);
        await using ITopicSubscription<int> subscription = await topic.SubscribeAsync();
        await topic.PublishAsync(7);
        Expect.Equal("the message", 7, (await subscription.FirstAsync(static message => !message.IsGap)).Value);
    }

    private static async Task UseCollectionsAsync(IKeyspace keyspace)
    {
        GridHash<int, int> hash = keyspace.GetHash<int, int>("hash");
        GridList<int> list = keyspace.GetList<int>("list");
        GridSet<int> set = keyspace.GetSet<int>("set");
        GridSortedSet<int> sortedSet = keyspace.GetSortedSet<int>("sorted set");
        GridStream<int> stream = keyspace.GetStream<int>("stream");
        int[] numbers = [1, 2, 3];
        foreach (int number in numbers)
        {
            await hash.SetAsync(number, number);
            await list.PushAsync(number);
            await set.AddAsync(number);
            await sortedSet.AddAsync(number, number);
            await stream.AppendAsync(number);
        }

        Expect.Sequence("the hash", numbers, (await hash.GetAllAsync()).Select(static field => field.Value).Order());
        Expect.Sequence("the list", numbers, await list.RangeAsync());
        Expect.Sequence("the set", numbers, (await set.GetAllAsync()).Order());
        Expect.Sequence("the sorted set", numbers, (await sortedSet.RangeByRankAsync()).Select(static member => (int)member.Score));
        Expect.Sequence("the stream", numbers, (await stream.RangeAsync()).Select(static entry => entry.Value));
    }

    private static async Task QueryAsync(IKeyspace<int, Purchase> purchases)
    {
        Purchase[] all = [.. Enumerable.Range(0, 30).Select(static number => new Purchase(number % 3 == 0 ? "ada" : "bob", number))];
        await purchases.SetManyAsync([.. all.Select(static purchase => KeyValuePair.Create(purchase.Total, purchase))]);
        Purchase[] expected = [.. all.Where(static one => one.Customer == "ada" && one.Total > 10).OrderByDescending(static one => one.Total)];

        Expect.Sequence("a query", expected, await FindAsync());
        await purchases.CreateIndexAsync(one => one.Customer);
        Expect.Sequence("a query with an index", expected, await FindAsync());

        async Task<List<Purchase>> FindAsync() =>
            await purchases.Query().Where(one => one.Customer == "ada" && one.Total > 10).OrderByDescending(one => one.Total).ToListAsync();
    }

    private sealed record Purchase(string Customer, int Total);
}
