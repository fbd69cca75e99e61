using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Routing;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests a client whose cluster is replaced by another one at the same address, with different shards, data and epochs.</summary>
public sealed class AnotherClusterTests
{
    [Theory]
    [InlineData(4, 7)]
    [InlineData(7, 4)]
    [InlineData(7, 1)]
    public void Writes_go_to_the_current_shards(int before, int now)
    {
        SimulatedCluster cluster = new(1, before);
        IKeyspace<int, int> keyspace = cluster.Grid.GetKeyspace<int, int>("k");
        cluster.Get(keyspace.SetManyAsync([.. Enumerable.Range(0, 100).Select(static i => KeyValuePair.Create(i, i))]));

        cluster.Recreate(now);
        Assert.All(Enumerable.Range(0, 100).Select(i => keyspace.SetAsync(i, i).AsTask()).ToArray(), set => Assert.True(cluster.Get(new ValueTask<SetResult>(set)).Applied));

        for (int shard = 0; shard < now; shard++)
        {
            Assert.All(cluster.Shards[shard].Applied, applied =>
                Assert.Equal(shard, ShardHash.Shard(Encoding.UTF8.GetBytes(applied.Key["k/".Length..]), now)));
        }

        Assert.Equal(100, cluster.Shards.Sum(static shard => shard.Applied.Count));
    }

    [Fact]
    public void Calls_on_all_shards_and_scans_meet_the_new_ones()
    {
        SimulatedCluster cluster = new(1, shards: 4);
        IKeyspace<int, string> keyspace = cluster.Grid.GetKeyspace<int, string>("k");
        cluster.Get(keyspace.SetAsync(1, "old"));
        cluster.Recreate(7);
        Assert.Equal(0, cluster.Get(keyspace.GetStatisticsAsync()).Entries);

        cluster.Recreate(3);
        Assert.Equal(0, cluster.Get(keyspace.ClearAsync()));

        cluster.Recreate(5);
        Task<int> scan = CountAsync(keyspace.ScanAsync());
        Assert.Equal(0, cluster.Get(new ValueTask<int>(scan)));
        cluster.Get(keyspace.SetManyAsync([.. Enumerable.Range(0, 50).Select(static i => KeyValuePair.Create(i, "new"))]));
        Assert.Equal(50, cluster.Get(new ValueTask<int>(CountAsync(keyspace.ScanAsync()))));
    }

    [Fact]
    public void A_queued_clear_is_sent_to_the_shards_that_exist_when_it_starts()
    {
        SimulatedCluster cluster = new(1, shards: 4, static options => options.OperationsOutstandingMax = 1);
        IKeyspace<int, int> keyspace = cluster.Grid.GetKeyspace<int, int>("k");
        cluster.Get(keyspace.SetAsync(0, 0));
        cluster.Recreate(7);
        Task<SetResult>[] sets = [.. Enumerable.Range(1, 5).Select(i => keyspace.SetAsync(i, i).AsTask())];
        Assert.Equal(5, cluster.Get(keyspace.ClearAsync()));
        Assert.All(sets, set => Assert.True(cluster.Get(new ValueTask<SetResult>(set)).Applied));
    }

    /// <summary>The new cluster's epochs restart, so they are lower than the epochs that the client has cached.</summary>
    [Fact]
    public void A_cluster_with_as_many_shards_and_lower_epochs_is_taken_for_what_it_is()
    {
        SimulatedCluster cluster = new(1, shards: 2);
        IKeyspace<int, int> keyspace = cluster.Grid.GetKeyspace<int, int>("k");
        foreach (FakeShard shard in cluster.Shards)
            shard.ChangeEpoch(10);
        KeyValuePair<int, int>[] entries = [.. Enumerable.Range(0, 20).Select(static i => KeyValuePair.Create(i, i))];
        cluster.Get(keyspace.SetManyAsync(entries));
        cluster.Recreate(2);
        cluster.Get(keyspace.SetManyAsync(entries));
        Assert.Equal(20, cluster.Shards.Sum(static shard => shard.Applied.Count));
    }

    /// <summary>
    /// Early silo versions do not check which cluster a request is meant for, so the client checks when its calls keep failing.
    /// </summary>
    [Fact]
    public void A_failing_client_checks_whether_the_cluster_was_recreated()
    {
        SimulatedCluster cluster = new(1, shards: 4);
        IKeyspace<int, int> keyspace = cluster.Grid.GetKeyspace<int, int>("k");
        cluster.Get(keyspace.SetAsync(1, 1));
        cluster.Recreate(7);
        foreach (FakeShard shard in cluster.Shards)
            (shard.ShardCount, shard.Refusing) = (0, Refusing.Unavailable);
        Task<ulong[]> sets = keyspace.SetManyAsync([.. Enumerable.Range(0, 50).Select(static i => KeyValuePair.Create(i, i))]).AsTask();
        cluster.Run(1500);
        foreach (FakeShard shard in cluster.Shards)
            shard.Refusing = Refusing.Nothing;
        cluster.Get(new ValueTask<ulong[]>(sets));
        for (int shard = 0; shard < 7; shard++)
            Assert.All(cluster.Shards[shard].Applied, applied => Assert.Equal(shard, ShardHash.Shard(Encoding.UTF8.GetBytes(applied.Key["k/".Length..]), 7)));
    }

    /// <summary>
    /// With lost, duplicated and delayed calls in flight, no operation is applied twice and each key's operations stay in order.
    /// </summary>
    [Fact]
    public void Order_and_at_most_once_hold_across_clusters() => ClientSeeds.Run(300, Simulate);

    private static string? Simulate(int seed)
    {
        Random rng = new(seed);
        SimulatedCluster cluster = new(seed, rng.Next(1, 6))
        {
            DelayMaxMs = rng.Next(1, 30),
            FaultRates = seed % 4 == 0 ? FaultRates.None : new FaultRates(0.02, 0.03, 0.05, 0.03, 0.05),
        };
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        Queue<int> counts = new([.. Enumerable.Range(1, 30).Where(count => count != cluster.Shards.Length)]);
        List<FakeShard> all = [.. cluster.Shards];
        List<(string Key, string Token, Task Call)> calls = [];
        for (int i = 0; i < 300; i++)
        {
            if (rng.Next(100) == 0 && counts.Count > 0)
            {
                cluster.Recreate(counts.Dequeue());
                all.AddRange(cluster.Shards);
            }

            bool adds = rng.Next(2) == 0;
            string key = $"{(adds ? "n" : "")}{rng.Next(4)}";
            string token = $"{i + 1}";
            CallOptions longTimeout = new() { Timeout = TimeSpan.FromMinutes(2) };
            calls.Add((key, token, adds
                ? keyspace.IncrementAsync(Encoding.ASCII.GetBytes(key), i + 1, options: longTimeout).AsTask()
                : keyspace.SetAsync(Encoding.ASCII.GetBytes(key), Encoding.ASCII.GetBytes(token), options: longTimeout).AsTask()));
            cluster.Run(rng.Next(6));
        }

        cluster.FaultRates = FaultRates.None;
        cluster.Run(150_000);
        if (calls.Find(static call => !call.Call.IsCompletedSuccessfully && call.Call.Exception?.InnerException is not GridIndeterminateException) is { Call: { } odd })
            return odd.Exception?.InnerException?.ToString() ?? "a call is not over";
        string[] applied = [.. all.SelectMany(static shard => shard.Applied).Select(static applied => applied.Token)];

        // A set may be applied in both clusters, but an increment in only one.
        if (all.SelectMany(static shard => shard.Applied.Select(applied => (Cluster: applied.Key.StartsWith("k/n", StringComparison.Ordinal) ? 0 : shard.Lineage, applied.Token)))
            .GroupBy(static place => place).FirstOrDefault(static same => same.Count() > 1) is { } twice)
        {
            return $"{twice.Key} was applied {twice.Count()} times";
        }

        if (calls.Find(call => call.Call.IsCompletedSuccessfully && !applied.Contains(call.Token)) is { Call: not null } lost)
            return $"{lost.Token} was acknowledged and not applied";
        foreach (FakeShard shard in all)
        {
            foreach (IGrouping<string, (string Key, string Token)> ofKey in shard.Applied.GroupBy(static applied => applied.Key))
            {
                int[] order = [.. ofKey.Select(static applied => int.Parse(applied.Token, CultureInfo.InvariantCulture))];
                if (!order.SequenceEqual(order.Order()))
                    return $"{ofKey.Key} got {string.Join(", ", order)}";
            }
        }

        return null;
    }

    private static async Task<int> CountAsync<TKey, TValue>(IAsyncEnumerable<ScanEntry<TKey, TValue>> entries)
    {
        int count = 0;
        await foreach (ScanEntry<TKey, TValue> _ in entries)
            count++;
        return count;
    }
}
