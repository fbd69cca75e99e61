using Grid.Client;
using Grid.Client.Queries;
using Grid.Cluster.Tests.Collections;
using Grid.Formats.Queries;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Tests sorted queries without an index, whose shards need several slices each.</summary>
public sealed class RowCutoffTests : InProcessTest
{
    private const int Entries = 6000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("")]
    [InlineData("{one-shard}")]
    public async Task The_first_rows_are_those_that_LINQ_returns(string tagOfLowest)
    {
        Score[] all = await FillAsync(tagOfLowest);
        GridQuery<string, Score> query = Grid.GetKeyspace<string, Score>(Keys.Name).Query();
        foreach ((int skip, int take) in new[] { (0, 1), (0, 20), (0, 1000), (700, 50), (0, Entries - 1), (0, Entries), (5990, 20) })
        {
            Assert.Equal(all.Skip(skip).Take(take), await query.OrderBy(s => s.Points).Skip(skip).Take(take).ToListAsync(Token));
            Assert.Equal(
                all.Where(s => s.IsEven).Reverse().Skip(skip).Take(take),
                await query.Where(s => s.IsEven).OrderByDescending(s => s.Points).Skip(skip).Take(take).ToListAsync(Token));
        }
    }

    [Fact]
    public async Task A_shard_continues_after_a_cutoff_that_was_too_low()
    {
        await FillAsync(tagOfLowest: "");
        QuerySource source = new(Keys, default);
        QueryBuilder byKey = new QueryBuilder().Sort(Term.Key(FieldType.Text), isDescending: false, isFirst: true);
        using QueryRun run = await source.StartAsync(byKey, Token);
        List<QueryRow> expected = await ReadShardAsync(cutoff: null);

        RowCutoff tooLow = new(limit: 10);
        tooLow.Add(expected[..11]);
        Assert.Equal(expected.Select(static row => row.Key), (await ReadShardAsync(tooLow)).Select(static row => row.Key));

        async Task<List<QueryRow>> ReadShardAsync(RowCutoff? cutoff)
        {
            const int PageRows = 400;
            (int shard, QuerySlice slice) = Assert.Single((await run.StartAsync([0], [], PageRows, static _ => PageRows)).Slices);
            ShardRows shardRows = new(run, shard, PageRows, prefetches: false, cutoff);
            shardRows.Begin([], slice, PageRows);
            List<QueryRow> rows = [];
            while (shardRows.Head is not null)
            {
                if (shardRows.TryTake() is { } row)
                    rows.Add(row);
                else
                    await shardRows.ReadAsync();
            }

            return rows;
        }
    }

    private async Task<Score[]> FillAsync(string tagOfLowest)
    {
        Score[] all = [.. Enumerable.Range(0, Entries).Select(static points => new Score(points, points % 2 == 0))];
        await Grid.GetKeyspace<string, Score>(Keys.Name).SetManyAsync(
            [.. all.Select(score => KeyValuePair.Create($"{(score.Points < 900 ? tagOfLowest : "")}{score.Points}", score))],
            cancellationToken: Token);
        return all;
    }

    public sealed record Score(int Points, bool IsEven);
}
