using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Tests backing up a cluster under writes with the binary, and restoring into another cluster.</summary>
[Collection(FewProcesses.Name)]
public sealed class BackupTests(OneSilo shared)
{
    private const int Shards = 8;
    private const int Orders = 4000;
    private const int Pairs = 40;
    private static readonly TimeSpan WaitLimit = Until.Limit;

    [Fact]
    public async Task A_backup_under_writes_and_the_changes_behind_it_are_restored_into_another_number_of_shards()
    {
        using TemporaryDirectory home = new();

        // Keep the replicas stable. A backup cannot read from a replica that has become the primary or has stalled out of the in-sync set.
        await using GridProcesses source = await GridProcesses.StartAsync(
            home.Sub("source"), 2, $"--Grid:ShardCount={Shards}", "--Grid:BootstrapSilos=2", "--Grid:Rebalance=false", "--Grid:ReplicaTimeoutMs=20000", GridProcesses.NoFreezes);
        await UntilHealthyAsync(source);
        IKeyspace<string, string> orders = source.Grid.GetKeyspace<string, string>("orders");
        await SetAsync(orders, Enumerable.Range(0, Orders), static i => $"order {i} {new string('x', i % 300)}", static i => i % 4 == 0 ? SetOptions.ExpireAfter(TimeSpan.FromHours(1 + (i % 10))) : default);

        string folder = Path.Combine(home.Sub("backups"), "new");
        using CancellationTokenSource stop = new();
        IKeyspace<string, long> pairs = source.Grid.GetKeyspace<string, long>("pairs");
        Task[] writers = [.. Enumerable.Range(0, Pairs).Select(i => WritePairAsync(pairs, i, stop.Token))];
        await Until.AnswersAsync("a pair is written", async () => (await pairs.GetAsync("{0}b", cancellationToken: TestContext.Current.CancellationToken)).Found);
        await UntilHealthyAsync(source);
        JsonElement first = (await source.RunAsync("backup", folder, "--json")).Expect(0).Json;
        await stop.CancelAsync();
        await Task.WhenAll(writers);
        Assert.Equal((Shards, Shards), (first.GetProperty("whole").GetInt32(), first.GetProperty("fromReplicas").GetInt32()));

        await SetAsync(orders, Enumerable.Range(Orders - 50, 100), static i => $"changed {i}", static _ => default);
        for (int i = 0; i < 100; i += 2)
            await orders.DeleteAsync($"{i}", cancellationToken: TestContext.Current.CancellationToken);
        for (int i = 1; i < 100; i += 2)
            await orders.ExpireAsync($"{i}", TimeSpan.FromDays(2), cancellationToken: TestContext.Current.CancellationToken);

        // A replica learns that the last write is committed from the next item of its stream. Until then, a backup from it lacks that
        // write.
        await source.UntilAsync("every replica has applied all writes", WaitLimit, static status => GridProcesses.IsWhole(status, copies: 2)
            && status.Shards.All(static shard => shard.Copies.Count == 2 && shard.Copies.All(copy => copy.Applied == shard.LogEnd)));
        JsonElement second = (await source.RunAsync("backup", folder, "--json")).Expect(0).Json;
        Assert.Equal(Shards, second.GetProperty("changes").GetInt32());
        Assert.Equal(Orders + Pairs + Pairs, second.GetProperty("entries").GetInt64());

        GridProcesses target = await shared.StartedAsync();
        Assert.NotEqual(Shards, OneSilo.Shards);
        (await target.RunAsync("restore", folder)).Expect(0);
        foreach (string keyspace in new[] { "orders", "pairs" })
            Assert.Equal(await EntriesAsync(source.Grid, keyspace), await EntriesAsync(target.Grid, keyspace));

        Assert.Contains("--overwrite", (await target.RunAsync("restore", folder)).Expect(4).Errors);
        Assert.Equal(Orders + Pairs + Pairs, (await target.RunAsync("restore", folder, "--overwrite", "--json")).Expect(0).Json.GetProperty("written").GetInt64());
        (await target.RunAsync("restore", folder, "--backup", "1", "--keyspace", "pairs", "--map", "pairs=pairs-before")).Expect(0);
        await ExpectOneMomentAsync(target.Grid.GetKeyspace<string, long>("pairs-before"));
    }

    /// <summary>Waits for in-sync replicas, from which a backup reads and continues where the last one ended.</summary>
    private static Task<ClusterStatus> UntilHealthyAsync(GridProcesses cluster) => cluster.UntilAsync("every shard has a primary and a replica", WaitLimit, static status => GridProcesses.IsWhole(status, copies: 2));

    /// <summary>Writes increasing numbers to two keys of one shard, first one and then the other.</summary>
    private static async Task WritePairAsync(IKeyspace<string, long> pairs, int pair, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(20));
        for (long n = 1; !stop.IsCancellationRequested; n++)
        {
            await pairs.SetAsync($"{{{pair}}}a", n, cancellationToken: TestContext.Current.CancellationToken);
            await pairs.SetAsync($"{{{pair}}}b", n, cancellationToken: TestContext.Current.CancellationToken);
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <summary>Asserts a point-in-time state, in which the first number of each pair equals the second or exceeds it by one.</summary>
    private static async Task ExpectOneMomentAsync(IKeyspace<string, long> pairs)
    {
        long sum = 0;
        for (int pair = 0; pair < Pairs; pair++)
        {
            long a = (await pairs.GetAsync($"{{{pair}}}a", cancellationToken: TestContext.Current.CancellationToken)).OrElse(0);
            long b = (await pairs.GetAsync($"{{{pair}}}b", cancellationToken: TestContext.Current.CancellationToken)).OrElse(0);
            Assert.True(a == b || a == b + 1, $"Pair {pair}: {a}, {b}.");
            sum += a;
        }

        Assert.NotEqual(0, sum);
    }

    private static Task<SetResult[]> SetAsync(IKeyspace<string, string> orders, IEnumerable<int> numbers, Func<int, string> value, Func<int, SetOptions> options) =>
        Task.WhenAll(numbers.Select(i => orders.SetAsync($"{i}", value(i), options(i), cancellationToken: TestContext.Current.CancellationToken).AsTask()));

    private static async Task<SortedDictionary<string, string>> EntriesAsync(IGrid grid, string keyspace)
    {
        SortedDictionary<string, string> entries = new(StringComparer.Ordinal);
        await foreach (ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry in grid.GetKeyspace(keyspace).ScanAsync(cancellationToken: TestContext.Current.CancellationToken))
            entries.Add(Convert.ToHexString(entry.Key.Span), $"{Convert.ToHexString(entry.Value.Span)} until {entry.ExpiresAt:O}");
        return entries;
    }
}
