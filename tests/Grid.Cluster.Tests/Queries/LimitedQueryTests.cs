using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Tests queries that ask each shard for fewer rows than their limit at first.</summary>
public sealed class LimitedQueryTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_first_rows_of_many_shards_are_those_that_LINQ_returns(bool isIndexed)
    {
        await using InProcessGrid grid = new(
            configure: static options => options.ShardCount = 16, configureClient: static client => client.Timeout = Until.Limit);
        IKeyspace<int, Score> scores = grid.GetKeyspace<int, Score>("scores");
        Random random = new(1);
        Score[] all = [.. Enumerable.Range(0, 1000).Select(points => new Score(points, random.Next(100)))];
        await Task.WhenAll(all.Select(async score => await scores.SetAsync(score.Points, score, cancellationToken: Token)));
        if (isIndexed)
            await scores.CreateIndexAsync(s => s.Points, cancellationToken: Token);

        for (int round = 0; round < 120; round++)
        {
            (int from, int percent, int limit) = (random.Next(1000), round % 3 == 0 ? 100 : random.Next(100), 1 + random.Next(1 << (round % 8)));
            IEnumerable<Score> expected = all.Where(s => s.Points >= from && s.Luck < percent);
            GridQuery<int, Score> query = scores.Query().Where(s => s.Points >= from && s.Luck < percent);
            Assert.Equal(expected.OrderBy(s => s.Points).Take(limit), await query.OrderBy(s => s.Points).Take(limit).ToListAsync(Token));
            Assert.Equal(
                expected.OrderByDescending(s => s.Points).Take(limit), await query.OrderByDescending(s => s.Points).Take(limit).ToListAsync(Token));
            Assert.Equal((await query.ToListAsync(Token)).Take(limit), await query.Take(limit).ToListAsync(Token));
        }
    }

    public sealed record Score(int Points, int Luck);
}
