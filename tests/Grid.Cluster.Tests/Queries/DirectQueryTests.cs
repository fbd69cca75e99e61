using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Grid.Formats.Operations;
using Grid.Silo.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Tests queries that ask each silo once, instead of each shard.</summary>
[Collection(SharedSilos.Name)]
public sealed class DirectQueryTests(StableSilos silos)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("spread", "")]
    [InlineData("skewed", "{one shard}")]
    public async Task The_results_of_silos_and_of_the_shards_that_they_decline_are_those_that_LINQ_returns(string name, string tag)
    {
        IKeyspace<string, Score> scores = await ConnectAsync(name);
        Random random = new(1);
        Score[] all = [.. Enumerable.Range(0, 4000).Select(points => new Score(points, random.Next(100)))];
        await scores.SetManyAsync(
            [.. all.Select(s => KeyValuePair.Create($"{(s.Points % 8 > 0 ? tag : "")}{s.Points}", s))], cancellationToken: Token);
        await scores.CreateIndexAsync(s => s.Points, cancellationToken: Token);
        for (int round = 0; round < 24; round++)
        {
            (int from, int percent) = (random.Next(4000), round % 3 == 0 ? 100 : random.Next(100));
            int limit = 1 + random.Next(2 << (round % 12));
            Score[] expected = [.. all.Where(s => s.Points >= from && s.Luck < percent)];
            GridQuery<string, Score> query = scores.Query().Where(s => s.Points >= from && s.Luck < percent);
            Assert.Equal(expected.Take(limit), await query.OrderBy(s => s.Points).Take(limit).ToListAsync(Token));
            Assert.Equal(Enumerable.Reverse(expected).Take(limit), await query.OrderByDescending(s => s.Points).Take(limit).ToListAsync(Token));
            Assert.Equal(expected.Sum(s => s.Luck), await query.SumAsync(s => s.Luck, Token));
            List<Score> unordered = await query.ToListAsync(Token);
            Assert.Equal(expected, unordered.OrderBy(s => s.Points));
            QueryPage<Score> first = await query.ToPageAsync(limit, cancellationToken: Token);
            IReadOnlyList<Score> second = first.ContinuationToken is { } next ? (await query.ToPageAsync(limit, next, Token)).Items : [];
            Assert.Equal(unordered.Take(2 * limit), first.Items.Concat(second));
        }

        await scores.DropIndexAsync("points", Token);
        await scores.ClearAsync(cancellationToken: Token);
    }

    [Fact]
    public async Task A_query_sees_the_earlier_writes_of_its_client_that_were_not_awaited()
    {
        IKeyspace<string, Score> scores = await ConnectAsync("unawaited");
        for (int round = 0; round < 100; round++)
        {
            Score score = new(round, 0);
            Task[] writes =
                [.. Enumerable.Range(0, 4).Select(key => scores.SetAsync($"{round % 5}.{key}", score, cancellationToken: Token).AsTask())];
            Assert.Equal(writes.Length, await scores.Query().CountAsync(s => s.Points == score.Points, Token));
            await Task.WhenAll(writes);
        }
    }

    /// <summary>Returns a keyspace of one silo's client, as soon as a query on it is one request for each silo.</summary>
    private async Task<IKeyspace<string, Score>> ConnectAsync(string name)
    {
        GridCluster cluster = await silos.HealthyAsync();
        IKeyspace<string, Score> scores = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>().GetKeyspace<string, Score>(name);
        OperationMeter[] meters = [.. cluster.Silos.Select(silo => cluster.ServicesOf(silo).GetRequiredService<OperationMeter>())];
        await Until.AnswersAsync("a query is one request for each silo", async () =>
        {
            long[] before = Requests();
            Assert.Equal(0, await scores.Query().CountAsync(Token));
            return Requests().Zip(before).All(static count => count.First - count.Second <= 1);
        });
        return scores;

        long[] Requests() => [.. meters.Select(meter => meter.ReadTally(name).Of(OperationKind.ReadCommand, OperationStatus.Ok))];
    }

    public sealed record Score(int Points, int Luck);
}
