using Grid.Client;
using Grid.Testing;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Tests the errors, limits and special cases of queries and indexes.</summary>
public sealed class QueryTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly InProcessGrid _grid;
    private readonly IKeyspace<int, Order> _orders;

    public QueryTests()
    {
        _grid = new InProcessGrid(_time, static options => options.ShardCount = 2, static client => client.Timeout = Until.Limit);
        _orders = _grid.GetKeyspace<int, Order>("orders");
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _grid.Dispose();

    [Fact]
    public async Task A_predicate_that_is_too_large_is_rejected()
    {
        int[] ids = [.. Enumerable.Range(0, 10_001)];
        await Assert.ThrowsAsync<NotSupportedException>(async () => await _orders.Query().Where(o => ids.Contains(o.Id)).CountAsync(Token));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_value_that_is_not_JSON_fails_the_query_until_it_is_removed(bool isIndexed)
    {
        await _orders.SetAsync(1, new Order { Customer = "ada" }, cancellationToken: Token);
        await _orders.Bytes.SetAsync("2"u8, [0x20, 0x40, 0x03, 0xE0], cancellationToken: Token);
        if (isIndexed)
            await _orders.CreateIndexAsync(o => o.Customer, cancellationToken: Token);
        GridQuery<int, Order> query = _orders.Query().Where(o => o.Customer == "ada");
        Assert.Contains("'2'", (await Assert.ThrowsAsync<GridCommandException>(async () => await query.CountAsync(Token))).Message);
        await _orders.DeleteAsync(2, cancellationToken: Token);
        Assert.Equal(1, await query.CountAsync(Token));
    }

    [Fact]
    public void A_type_in_Orleans_binary_form_is_rejected() =>
        Assert.Throws<NotSupportedException>(() => _grid.GetKeyspace<int, KeyspaceSettings>("binary").Query());

    [Fact]
    public async Task An_index_counts_as_memory_hides_expired_entries_and_survives_a_clear()
    {
        await _orders.SetAsync(1, new Order { Tags = ["x", "x", "y"] }, new SetOptions { TimeToLive = TimeSpan.FromMinutes(1) }, cancellationToken: Token);
        long before = (await _orders.GetStatisticsAsync(cancellationToken: Token)).MemoryBytes;
        KeyspaceIndex index = await _orders.CreateIndexAsync(o => o.Tags, cancellationToken: Token);
        Assert.Equal(("tags[]", true, 2), (index.Name, index.IsReady, index.Items));
        Assert.Equal(before + index.Bytes, (await _orders.GetStatisticsAsync(cancellationToken: Token)).MemoryBytes);
        GridQuery<int, Order> tagged = _orders.Query().Where(o => o.Tags.Contains("x"));
        Assert.Equal(new QueryPlan("tags[]", 1, 0), await tagged.ExplainAsync(Token));
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(0, await tagged.CountAsync(Token));

        await _orders.SetAsync(2, new Order { Tags = ["x"] }, cancellationToken: Token);
        await _orders.ClearAsync(cancellationToken: Token);
        await _orders.SetAsync(3, new Order { Tags = ["x"] }, cancellationToken: Token);
        Assert.Equal([3], await tagged.WithKeys().Select(static entry => entry.Key).ToListAsync(Token));
        Assert.Equal(1, Assert.Single(await _orders.GetIndexesAsync(Token)).Items);
        Assert.True(await _orders.DropIndexAsync("tags[]", Token));
        Assert.Null((await tagged.ExplainAsync(Token)).Index);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_hash_matches_by_its_current_fields_and_other_collections_never_match(bool isIndexed)
    {
        if (isIndexed)
            await _orders.CreateIndexAsync(o => o.Total, cancellationToken: Token);
        GridHash<string, string> hash = _orders.Bytes.GetHash<string, string>("1");
        await hash.SetAsync("customer", "ada", cancellationToken: Token);
        await hash.SetAsync("sum", "250", cancellationToken: Token);
        await _orders.Bytes.GetList<string>("2").PushAsync("sum", cancellationToken: Token);
        GridQuery<int, Order> large = _orders.Query().Where(o => o.Total > 100);
        Order found = Assert.Single(await large.ToListAsync(Token));
        Assert.Equal(("ada", 250m), (found.Customer, found.Total));

        await hash.SetAsync("sum", "99", cancellationToken: Token);
        Assert.Equal(0, await large.CountAsync(Token));
    }

    [Fact]
    public async Task A_query_continues_when_its_index_is_dropped_or_created()
    {
        for (int id = 0; id < 3000; id++)
            await _orders.SetAsync(id, new Order { Id = id, Total = id % 7 }, cancellationToken: Token);
        List<int> ids = [];
        string? token = null;
        do
        {
            if (!await _orders.DropIndexAsync("sum", Token))
                await _orders.CreateIndexAsync(o => o.Total, cancellationToken: Token);
            QueryPage<int> page = await _orders.Query().Where(o => o.Total > 0).OrderByDescending(o => o.Total).Select(o => o.Id).ToPageAsync(700, token, Token);
            ids.AddRange(page.Items);
            token = page.ContinuationToken;
        }
        while (token is not null);
        Assert.Equal(Enumerable.Range(0, 3000).Where(static id => id % 7 > 0), ids.Order());
        Assert.Equal(ids.Select(static id => id % 7).OrderDescending(), ids.Select(static id => id % 7));
        await Assert.ThrowsAsync<ArgumentException>(async () => await _orders.Query().ToPageAsync(1, "not a token", Token));
    }

    [Fact]
    public async Task A_live_query_reports_entries_that_start_and_stop_matching()
    {
        await _orders.SetAsync(1, new Order { Total = 200 }, cancellationToken: Token);
        await using IAsyncEnumerator<QueryChange<int, Order>> changes = _orders.Query().Where(o => o.Total > 100).WatchAsync(Token).GetAsyncEnumerator(Token);
        await ExpectAsync(QueryChangeKind.Added, 1, 200);
        await _orders.SetAsync(2, new Order { Total = 5 }, cancellationToken: Token);
        await _orders.SetAsync(1, new Order { Total = 300 }, cancellationToken: Token);
        await ExpectAsync(QueryChangeKind.Updated, 1, 300);
        await _orders.SetAsync(1, new Order { Total = 1 }, cancellationToken: Token);
        await ExpectAsync(QueryChangeKind.Removed, 1, null);
        await _orders.SetAsync(2, new Order { Total = 500 }, cancellationToken: Token);
        await ExpectAsync(QueryChangeKind.Added, 2, 500);
        await _orders.ClearAsync(cancellationToken: Token);
        await ExpectAsync(QueryChangeKind.Removed, 2, null);

        async Task ExpectAsync(QueryChangeKind kind, int key, decimal? total)
        {
            Assert.True(await changes.MoveNextAsync());
            Assert.Equal((kind, key, total), (changes.Current.Kind, changes.Current.Key, changes.Current.Value?.Total));
        }
    }
}
