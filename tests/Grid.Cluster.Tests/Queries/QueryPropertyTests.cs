using System.Linq.Expressions;
using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Compares generated queries with LINQ to Objects, with and without indexes.</summary>
public sealed class QueryPropertyTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task Generated_queries_return_what_LINQ_returns(int seed, bool isIndexed)
    {
        await using InProcessGrid grid = new(
            configure: static options => options.ShardCount = 2, configureClient: static client => client.Timeout = Until.Limit);
        IKeyspace<int, Order> keyspace = grid.GetKeyspace<int, Order>("orders");
        Orders generator = new(seed);
        Dictionary<int, Order> model = [];
        await ChangeAsync(300);
        if (isIndexed)
        {
            await keyspace.CreateIndexAsync(o => o.Customer, cancellationToken: Token);
            await keyspace.CreateIndexAsync(o => new { o.Customer, o.Placed }, cancellationToken: Token);
            await keyspace.CreateIndexAsync(o => new { o.Tags, o.Total }, cancellationToken: Token);
            await keyspace.CreateIndexAsync(o => o.Total, cancellationToken: Token);
            await keyspace.CreateIndexAsync(o => o.Weight, cancellationToken: Token);
            await keyspace.CreateIndexAsync(o => o.Points, cancellationToken: Token);
            await keyspace.CreateIndexAsync(o => o.Priority, cancellationToken: Token);
            await keyspace.CreateIndexAsync(o => o.Named, cancellationToken: Token);
        }

        int indexed = 0;
        for (int round = 0; round < 100; round++)
        {
            await ChangeAsync(3);
            Expression<Func<Order, bool>> predicate = generator.Predicate();
            List<Order> expected = [.. model.Values.Where(predicate.Compile())];
            GridQuery<int, Order> query = keyspace.Query().Where(predicate);
            List<(Func<Order, object?> Key, int Sign)> levels = [];
            for (int level = generator.Random.Next(3); level > 0; level--)
                query = Sort(query, (dynamic)generator.Pick(generator.Pick(Orders.Members[..3], Orders.Members)), generator.Pick(1, -1), levels);

            List<int> ids = await query.Select(o => o.Id).ToListAsync(Token);
            Assert.True(expected.Select(static order => order.Id).Order().SequenceEqual(ids.Order()), $"Round {round}: {predicate}");
            Assert.All(ids.Zip(ids.Skip(1)), pair => Assert.True(Compare(model[pair.First], model[pair.Second], levels) <= 0, $"Round {round} is not in order."));
            int size = generator.Random.Next(1, 40);
            QueryPage<Order> first = await query.ToPageAsync(size, cancellationToken: Token);
            IReadOnlyList<Order> second = first.ContinuationToken is null ? [] : (await query.ToPageAsync(size, first.ContinuationToken, Token)).Items;
            Assert.Equal(ids.Take(2 * size), first.Items.Concat(second).Select(static order => order.Id));
            if (round % 8 == 0)
                await CompareAggregatesAsync(query, expected);
            indexed += (await query.ExplainAsync(Token)).Index is null ? 0 : 1;
        }

        Assert.True(isIndexed ? indexed > 25 : indexed == 0, $"{indexed} queries used an index.");

        async Task ChangeAsync(int count)
        {
            for (int i = 0; i < count; i++)
            {
                int id = generator.Random.Next(400);
                if (generator.Random.Next(5) == 0 && model.Remove(id))
                    await keyspace.DeleteAsync(id, cancellationToken: Token);
                else
                    await keyspace.SetAsync(id, model[id] = generator.Next(id), cancellationToken: Token);
            }
        }
    }

    private static GridQuery<int, Order> Sort<T>(GridQuery<int, Order> query, Expression<Func<Order, T>> member, int sign, List<(Func<Order, object?>, int)> levels)
    {
        Func<Order, T> key = member.Compile(preferInterpretation: true);
        levels.Add((order => key(order), sign));
        return (levels.Count, sign) switch
        {
            (1, 1) => query.OrderBy(member),
            (1, _) => query.OrderByDescending(member),
            (_, 1) => query.ThenBy(member),
            _ => query.ThenByDescending(member),
        };
    }

    private static int Compare(Order a, Order b, List<(Func<Order, object?> Key, int Sign)> levels) => levels
        .Select(level => level.Sign * (level.Key(a) is string text ? string.CompareOrdinal(text, (string?)level.Key(b)) : Comparer<object?>.Default.Compare(level.Key(a), level.Key(b))))
        .FirstOrDefault(static order => order != 0);

    private static async Task CompareAggregatesAsync(GridQuery<int, Order> query, List<Order> expected)
    {
        Assert.Equal(expected.Count, await query.CountAsync(Token));
        Assert.Equal(expected.Sum(o => o.Total), await query.SumAsync(o => o.Total, Token));
        Assert.Equal(expected.Max(o => o.Points), await query.MaxAsync(o => o.Points, Token));
        Assert.Equal(expected.Average(o => (int?)o.Priority), await query.AverageAsync(o => o.Priority, Token));
        Assert.Equal(
            expected.GroupBy(o => new { o.Named, o.IsGift }).OrderBy(g => g.Key.Named).ThenBy(g => g.Key.IsGift)
                .Select(g => new { g.Key, Count = g.Count(), Points = g.Sum(o => o.Points), First = g.Min(o => o.Placed), Lightest = g.Min(o => o.Weight) }),
            await query.GroupBy(o => new { o.Named, o.IsGift })
                .Select(g => new { g.Key, Count = g.Count(), Points = g.Sum(o => o.Points), First = g.Min(o => o.Placed), Lightest = g.Min(o => o.Weight) })
                .OrderBy(g => g.Key.Named).ThenBy(g => g.Key.IsGift).ToListAsync(Token));
    }
}
