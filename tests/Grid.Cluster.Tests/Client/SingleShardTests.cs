using System.Text;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Replication;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Silo.Keyspaces;
using Grid.Silo.Metadata;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests single-shard keyspaces on real silos, with clients whose routing is outdated.</summary>
public sealed class SingleShardTests
{
    private const int Shards = 8;

    private static readonly KeyspaceSettings Single = new() { SingleShard = true };
    private static readonly string[] Keys = [.. Enumerable.Range(0, 40).Select(static i => $"key{i}")];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>The scenarios share one cluster.</summary>
    [Fact]
    public async Task Clients_follow_the_routing()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, GridCluster.Small(Shards));
        await cluster.UntilHealthyAsync(copies: 2);
        IGrid inside = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>();
        Assert.Equal(FormatLevels.Current, (await cluster.ServicesOf(cluster.Silos[1]).GetRequiredService<ClusterBootstrap>().Store.ReadAsync())
            .State.FormatLevel);
        await AnOutdatedClientReroutesInOrderAsync(cluster, inside);
        await AReroutedClearKeepsItsPlaceAsync(cluster);
        await AWatchMovesWithItsKeyAsync(cluster, inside);
        await NoWriteIsLostToAChangeAsync(cluster, inside);
    }

    private static async Task AnOutdatedClientReroutesInOrderAsync(GridCluster cluster, IGrid inside)
    {
        await using GridClient writer = await ConnectAsync(cluster), reader = await ConnectAsync(cluster), scanner = await ConnectAsync(cluster);
        Assert.True((await inside.ConfigureKeyspaceAsync("one", Single, Token)).SingleShard);

        IKeyspace<string, long> counters = writer.GetKeyspace<string, long>("one");
        Task<long>[] increments = [.. Enumerable.Range(0, 5 * Keys.Length)
            .Select(i => counters.IncrementAsync(Keys[i % Keys.Length], 1, cancellationToken: Token).AsTask())];
        Assert.Equal(Enumerable.Range(0, increments.Length).Select(static i => 1L + (i / Keys.Length)), await Task.WhenAll(increments));
        int home = RoutingExtensions.HomeShard("one", Shards);
        Assert.Equal(Keys.Length, cluster.CopyOn(home, cluster.PrimaryOf(home)).Store.Find("one")!.Entries);
        Assert.All(await reader.GetKeyspace<string, long>("one").GetManyAsync(Keys, cancellationToken: Token), static read => Assert.Equal(5, read.Value));
        Assert.Equal(Keys.Length, await scanner.GetKeyspace("one").ScanAsync(cancellationToken: Token).CountAsync(Token));
        CallOptions local = new() { ReadMode = ReadMode.Local };
        foreach (string key in Keys)
            await Until.AnswersAsync("a local read finds the entry", async () => (await inside.GetKeyspace<string, long>("one").GetAsync(key, local, Token)).Value == 5);

        GridException refused = await Assert.ThrowsAsync<GridException>(async () =>
            await inside.ConfigureKeyspaceAsync("one", new() { SingleShard = false }, Token));
        Assert.Contains("has 40 entries", refused.Message, StringComparison.Ordinal);
        Assert.Equal(":40\r\n", await RunAsync(reader, "one", ["DEL", .. Keys]));

        Assert.Null((await inside.ConfigureKeyspaceAsync("one", new() { SingleShard = false }, Token)).SingleShard);
        await counters.IncrementAsync(Keys[0], 7, cancellationToken: Token);
        int shard = ShardHash.Shard(Encoding.UTF8.GetBytes(Keys[0]), Shards);
        Assert.NotEqual(home, shard);
        Assert.Equal(1, cluster.CopyOn(shard, cluster.PrimaryOf(shard)).Store.Find("one")!.Entries);
        Assert.Equal(1, await scanner.GetKeyspace("one").ScanAsync(cancellationToken: Token).CountAsync(Token));
    }

    private static async Task AReroutedClearKeepsItsPlaceAsync(GridCluster cluster)
    {
        await using GridClient client = await ConnectAsync(cluster);
        Assert.Empty(cluster.SettingsOf(cluster.Silos[0]).Change(static options => options.Keyspaces["configured"] = new() { SingleShard = true }));
        await Until.TrueAsync(
            "all silos have the configured routing",
            () => cluster.Silos.All(silo => cluster.SettingsOf(silo).Current.Routing.IsSingleShard("configured")));

        IKeyspace<string, long> counters = client.GetKeyspace<string, long>("configured");
        Task<long>[] before = [.. Keys.Select(key => counters.IncrementAsync(key, 5, cancellationToken: Token).AsTask())];
        Task clear = client.GetKeyspace("configured").ClearAsync(cancellationToken: Token).AsTask();
        Task<long>[] after = [.. Keys.Select(key => counters.IncrementAsync(key, 1, cancellationToken: Token).AsTask())];
        await Task.WhenAll([.. before, clear, .. after]);
        Assert.All(await counters.GetManyAsync(Keys, cancellationToken: Token), static read => Assert.Equal(1, read.Value));
    }

    private static async Task AWatchMovesWithItsKeyAsync(GridCluster cluster, IGrid inside)
    {
        await using GridClient client = await ConnectAsync(cluster);
        string key = Keys.First(static key => ShardHash.Shard(Encoding.UTF8.GetBytes(key), Shards) != RoutingExtensions.HomeShard("watched", Shards));
        IKeyspace<string, string> watched = client.GetKeyspace<string, string>("watched");
        WatchOptions options = new() { Position = await watched.GetPositionAsync(cancellationToken: Token), WithValues = true };
        await using IAsyncEnumerator<GridChange<string, string>> changes = watched.WatchKeyAsync(key, options, Token).GetAsyncEnumerator(Token);
        Task<bool> first = changes.MoveNextAsync().AsTask();

        Assert.Null(await cluster.ServicesOf(cluster.Silos[1]).GetRequiredService<KeyspaceSharding>().EnsureSingleShardAsync(["watched"], Token));
        await inside.GetKeyspace<string, string>("watched").SetAsync(key, "moved", cancellationToken: Token);
        Assert.True(await first);
        Assert.Equal((GridChangeKind.Set, "moved"), (changes.Current.Kind, changes.Current.Value));
    }

    /// <summary>Whichever side wins the race, a client that connects afterward finds every acknowledged write.</summary>
    private static async Task NoWriteIsLostToAChangeAsync(GridCluster cluster, IGrid inside)
    {
        await using GridClient writer = await ConnectAsync(cluster);
        string[] names = [.. Enumerable.Range(0, 8).Select(static i => $"race{i}")];
        foreach ((int round, string name) in names.Index())
        {
            Task change = inside.ConfigureKeyspaceAsync(name, Single, Token).AsTask();
            for (int i = 0; i < 2 * round; i++)
                await writer.GetKeyspace(name).GetStatisticsAsync(cancellationToken: Token);
            await Task.WhenAll(Keys.Select(key => writer.GetKeyspace<string, long>(name).IncrementAsync(key, 1, cancellationToken: Token).AsTask()));
            if (await Record.ExceptionAsync(() => change) is { } refusal)
                Assert.Contains("only while it is empty", refusal.Message, StringComparison.Ordinal);
        }

        await using GridClient reader = await ConnectAsync(cluster);
        foreach (string name in names)
            Assert.All(await reader.GetKeyspace<string, long>(name).GetManyAsync(Keys, cancellationToken: Token), static read => Assert.Equal(1, read.Value));
    }

    /// <summary>Returns a client that has loaded the current routing.</summary>
    private static async Task<GridClient> ConnectAsync(GridCluster cluster)
    {
        ClusterInfoCalls calls = new(cluster.Client);
        ShardRouter router = new(new AnyFront(cluster.Client, watch: null));
        GridClientOptions options = new() { Timeout = Until.Limit };
        OperationDispatcher dispatcher = new(options, router, calls, TimeProvider.System, new ThreadPoolWorkQueue(), new Random());
        await dispatcher.OpenAsync((int)Until.Limit.TotalMilliseconds, Token);
        return new GridClient(dispatcher, new NoSerializer());
    }

    private static Task<string> RunAsync(GridClient client, string keyspace, params string[] arguments)
    {
        PooledBuffer command = PooledBuffer.Rent(256);
        CommandWriter writer = new(command);
        foreach (string argument in arguments)
            writer.Add(Encoding.UTF8.GetBytes(argument));
        ValueTask<string> reply = ((Keyspace)client.GetKeyspace(keyspace)).Calls.Command(
            Encoding.UTF8.GetBytes(arguments[1]),
            new Operation { Kind = OperationKind.WriteCommand, Value = command.Span },
            static (_, in result) => Encoding.UTF8.GetString(result.Value),
            null,
            default,
            Token);
        command.Release();
        return reply.AsTask();
    }
}
