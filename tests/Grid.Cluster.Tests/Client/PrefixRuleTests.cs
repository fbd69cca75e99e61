using Grid.Admin.Data;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Operations;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests prefix rules on real silos and in an <see cref="InProcessGrid"/>.</summary>
public sealed class PrefixRuleTests
{
    private const int Shards = 8;
    private const string Rule = PrefixRules.BullMq;

    private static readonly int Home = ShardHash.Shard("mail"u8, Shards);
    private static readonly string[] Keys = [.. Enumerable.Range(0, 40).Select(static i => $"bull:mail:{i}")];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_new_cluster_has_the_rule_for_BullMQ_and_other_keyspaces_can_be_converted()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, static options =>
        {
            GridCluster.Small(Shards)(options);
            options.RespPort = Ports.Free(1)[0];
            options.ReplicaTimeoutMs = 20_000;
        });
        await cluster.UntilHealthyAsync(copies: 2);
        IGrid grid = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>();
        Assert.All(cluster.Silos, silo => Assert.Equal(Rule, cluster.SettingsOf(silo).Current.Routing.RulesOf("db15")?.Text));
        await IncrementAllAsync(grid, "default");
        Assert.Equal(Keys.Length, EntriesAtHome(cluster, "default"));

        await RulesChangeOnlyWhileEmptyAsync(grid);
        await ClientsContinueThroughAConversionAsync(cluster, grid);
    }

    [Fact]
    public async Task An_in_process_grid_has_the_same_rules()
    {
        await using InProcessGrid grid = new(configure: static options => options.RespPort = 6379);
        await RulesChangeOnlyWhileEmptyAsync(grid);
    }

    private static async Task RulesChangeOnlyWhileEmptyAsync(IGrid grid)
    {
        Assert.Equal([Rule], (await grid.GetKeyspaceSettingsAsync("default", Token)).PrefixRules);
        Assert.Null((await grid.GetKeyspaceSettingsAsync("native", Token)).PrefixRules);
        KeyspaceSettings settings = await grid.ConfigureKeyspaceAsync("native", new() { PrefixRules = [Rule] }, Token);
        await IncrementAllAsync(grid, "native");
        Assert.Equal(Keys.Length, await grid.GetKeyspace("native").ScanAsync(cancellationToken: Token).CountAsync(Token));
        Assert.Equal([Rule], (await grid.ConfigureKeyspaceAsync("native", settings with { EntriesMax = 1000 }, Token)).PrefixRules);

        KeyspaceSettings none = new() { PrefixRules = [] };
        GridException refused = await Assert.ThrowsAsync<GridException>(async () => await grid.ConfigureKeyspaceAsync("native", none, Token));
        Assert.Contains("grid keyspace route", refused.Message, StringComparison.Ordinal);
        await grid.GetKeyspace("native").ClearAsync(cancellationToken: Token);
        Assert.Null((await grid.ConfigureKeyspaceAsync("native", none, Token)).PrefixRules);
    }

    private static async Task ClientsContinueThroughAConversionAsync(GridCluster cluster, IGrid grid)
    {
        const string Name = "converted";
        IKeyspace<string, long> counters = grid.GetKeyspace<string, long>(Name);
        foreach (string key in Keys)
            await counters.IncrementAsync(key, 1, cancellationToken: Token);
        await using IAsyncEnumerator<ScanEntry<string, long>> scan = counters.ScanAsync(cancellationToken: Token).GetAsyncEnumerator(Token);
        Assert.True(await scan.MoveNextAsync());
        string? searchCursor = await ContinueSearchAsync(await ContinueSearchAsync(cursor: null));
        IGridOperatorGrain operations = cluster.Client.GetGrain<IGridOperatorGrain>(0);
        long decidedBefore = (await operations.GetMarksAsync())[0].Decided;

        IKeyspaceRouteGrain route = cluster.Client.GetGrain<IKeyspaceRouteGrain>(0);
        Assert.NotNull(await route.ChangeRulesAsync(Name, [Rule], []));
        long rounds = 1;
        await Until.AnswersAsync("the conversion ends", async () =>
        {
            await IncrementAllAsync(grid, Name);
            rounds++;
            return await route.GetConversionAsync() is { IsActive: false };
        });

        Assert.Null((await route.GetConversionAsync())!.CancelReason);
        Assert.All(await counters.GetManyAsync(Keys, cancellationToken: Token), read => Assert.Equal(rounds, read.Value));
        Assert.Equal(Keys.Length, EntriesAtHome(cluster, Name));
        Assert.Equal(Keys.Length, (await counters.GetStatisticsAsync(cancellationToken: Token)).Entries);

        // Neither a scan nor a backup may combine shards from before and after the move.
        await Assert.ThrowsAsync<GridUnavailableException>(async () =>
        {
            while (await scan.MoveNextAsync())
            {
            }
        });
        await Assert.ThrowsAsync<GridUnavailableException>(() => ContinueSearchAsync(searchCursor));
        Assert.NotNull(await ContinueSearchAsync(await ContinueSearchAsync(cursor: null)));
        Assert.NotEqual(decidedBefore, (await operations.GetMarksAsync())[0].Decided);

        async Task<string?> ContinueSearchAsync(string? cursor)
        {
            KeyScanner search = await KeyScanner.OpenAsync(grid.GetKeyspace(Name), new DataRequest { Cursor = cursor }, Token);
            await search.StepAsync();
            return search.Cursor;
        }
    }

    private static Task<long[]> IncrementAllAsync(IGrid grid, string keyspace) =>
        Task.WhenAll(Keys.Select(key => grid.GetKeyspace<string, long>(keyspace).IncrementAsync(key, 1, cancellationToken: Token).AsTask()));

    private static long EntriesAtHome(GridCluster cluster, string keyspace) =>
        cluster.CopyOn(Home, cluster.PrimaryOf(Home)).Store.Find(keyspace)!.Entries;
}
