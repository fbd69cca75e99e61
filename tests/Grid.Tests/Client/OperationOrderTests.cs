using System.Text;
using Grid.Client;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Checks that operations on several keys, clears and scans keep their order with the client's other operations.</summary>
public sealed class OperationOrderTests
{
    private const int Shards = 3;

    private readonly SimulatedCluster _cluster = new(1, Shards);
    private readonly int _home = RoutingExtensions.HomeShard("k", Shards);

    private IKeyspace<string, string> Keyspace => _cluster.Grid.GetKeyspace<string, string>("k");

    private IKeyspace<string, string> Other => _cluster.Grid.GetKeyspace<string, string>("other");

    /// <summary>A key that moves to another shard when its keyspace is confined to one.</summary>
    private string Moving => KeyOn((_home + 1) % Shards);

    [Fact]
    public void Every_command_states_which_keys_it_may_use()
    {
        IKeyspace bytes = Keyspace.Bytes;
        (GridList<string> list, GridSet<string> set, GridSortedSet<string> sorted) =
            (bytes.GetList<string>("{t}a"), bytes.GetSet<string>("{t}a"), bytes.GetSortedSet<string>("{t}a"));
        GridBatch conditional = new();
        conditional.RequireAbsent(Keyspace, "{t}b");
        conditional.Set(Keyspace, "{t}a", "1");
        GridBatch moving = new();
        moving.Add(list, inBatch => inBatch.MoveAsync(bytes.GetList<string>("{t}b")));

        Assert.Equal(OperationScope.Key, ScopeOf(list.PopAsync()));
        Assert.Equal(OperationScope.Key, ScopeOf(Batch("1", (Keyspace, "{t}a"), (Keyspace, "{t}a"))));
        Assert.Equal(OperationScope.Keyspace, ScopeOf(list.MoveAsync(bytes.GetList<string>("{t}b"))));
        Assert.Equal(OperationScope.Keyspace, ScopeOf(set.MoveAsync("x", bytes.GetSet<string>("{t}b"))));
        Assert.Equal(OperationScope.Keyspace, ScopeOf(set.CountIntersectionAsync([bytes.GetSet<string>("{t}b")])));
        Assert.Equal(OperationScope.Keyspace, ScopeOf(sorted.StoreByRankAsync(bytes.GetSortedSet<string>("{t}b"), 0, -1)));
        Assert.Equal(OperationScope.Keyspace, ScopeOf(conditional.ExecuteAsync()));
        Assert.Equal(OperationScope.Keyspace, ScopeOf(moving.ExecuteAsync()));
        Assert.Equal(OperationScope.Shard, ScopeOf(Batch("1", (Keyspace, "{t}a"), (Other, "{t}a"))));
        Assert.Equal(OperationScope.Shard, ScopeOf(bytes.CallAsync<string, string>("p", "{t}a", "k a 1")));
        Assert.Equal(OperationScope.Independent, ScopeOf(Batch("1", (Keyspace, KeyOn(0)), (Keyspace, KeyOn(1)))));
    }

    [Fact]
    public void Batches_on_several_keys_share_a_request()
    {
        _cluster.Get(Batch("0", (Keyspace, "{t}a")));
        int calls = _cluster.Calls;
        Succeed([.. Enumerable.Range(0, 500).Select(i => Batch("1", (Keyspace, $"{{t}}a{i}"), (Other, $"{{t}}b{i}")).AsTask())]);
        Assert.Equal(1, _cluster.Calls - calls);
    }

    [Fact]
    public void A_stream_of_batches_waits_for_replicas_and_keeps_its_order_with_later_sets()
    {
        FakeShard shard = _cluster.Shards[ShardHash.Shard("t"u8, Shards)];
        shard.LacksReplicas = true;
        List<Task> calls = [];
        for (int i = 0; i < 200; i += 2)
        {
            calls.Add(Batch($"{i}", (Keyspace, $"{{t}}a{i}"), (Other, "{t}b")).AsTask());
            _cluster.Run(i % 7);
            calls.Add(Other.SetAsync("{t}b", $"{i + 1}").AsTask());
        }

        shard.LacksReplicas = false;
        _cluster.DelayMaxMs = 0;
        Succeed([.. calls]);
        Assert.Equal(Enumerable.Range(0, 200).Select(static i => $"{i}"), shard.Applied.Where(static a => a.Key == "other/{t}b").Select(static a => a.Token));
    }

    [Fact]
    public void A_batch_that_waits_for_replicas_delays_only_its_keys()
    {
        Array.ForEach(_cluster.Shards, static shard => shard.LacksReplicas = true);
        Task batch = Batch("1", (Keyspace, "{t}a"), (Keyspace, "{t}b")).AsTask();
        _cluster.Run(100);
        Task<GridValue<string>> get = Keyspace.GetAsync("{t}b").AsTask();
        Task<int> scan = CountAsync(Keyspace);
        Assert.False(_cluster.Get(Other.GetAsync("{t}b")).Found);
        Assert.False(_cluster.Get(Keyspace.DeleteAsync("{t}c", options: new() { Durability = Durability.Primary })));

        Array.ForEach(_cluster.Shards, static shard => shard.LacksReplicas = false);
        Succeed(batch, get, scan);
        Assert.Equal(("1", 2), (get.Result.Value, scan.Result));
    }

    [Fact]
    public void A_scan_follows_writes_that_wait_for_admission()
    {
        SimulatedCluster cluster = new(1, shards: 1, static options => options.OperationsOutstandingMax = 1);
        IKeyspace<string, string> keyspace = cluster.Grid.GetKeyspace<string, string>("k");
        cluster.Get(keyspace.GetAsync("a"));
        for (int i = 0; i < 10; i++)
            _ = keyspace.SetAsync($"{i}", "x").AsTask();
        Assert.Equal(10, cluster.Get(new ValueTask<int>(CountAsync(keyspace))));
    }

    [Fact]
    public void A_clear_that_is_the_first_call_of_a_client_precedes_the_next()
    {
        Succeed(Keyspace.ClearAsync().AsTask(), Keyspace.SetAsync("a", "1").AsTask());
        Assert.Equal("1", Read(Keyspace, "a"));
        Assert.All(_cluster.Shards, static shard => Assert.Single(shard.Clears));
    }

    [Fact]
    public void A_clear_that_finds_no_cluster_reports_that()
    {
        _cluster.IsReachable = false;
        Assert.Throws<GridUnavailableException>(() => _cluster.Get(Keyspace.ClearAsync()));
    }

    [Fact]
    public void A_clear_is_not_repeated_in_a_new_cluster_after_a_later_write()
    {
        Read(Keyspace, "a");
        _cluster.Recreate(Shards + 1);
        Task clear = Keyspace.ClearAsync().AsTask();
        Succeed(Keyspace.SetAsync("a", "1").AsTask());
        Assert.IsType<GridManyException>(clear.Exception?.InnerException);
        Assert.Equal("1", Read(Keyspace, "a"));
    }

    [Fact]
    public void Operations_keep_their_order_when_all_shards_reject_their_routing()
    {
        (string first, string second) = (KeyOn(_home), Moving);
        _cluster.Get(Batch("0", (Other, "a")));
        ChangeRouting(_cluster.Shards);
        Succeed(
            Keyspace.SetAsync(second, "1").AsTask(),
            Keyspace.ClearAsync().AsTask(),
            Batch("2", (Keyspace, first), (Keyspace, second)).AsTask(),
            Keyspace.SetAsync(second, "3").AsTask(),
            Batch("4", (Keyspace, first), (Keyspace, second)).AsTask());
        Assert.Equal(["1", "2", "2", "3", "4", "4"], _cluster.Shards[_home].Applied.Where(static a => a.Key[0] == 'k').Select(static a => a.Token));
        Assert.Equal("4", Read(Keyspace, second));
    }

    [Fact]
    public void A_rerouted_write_does_not_survive_a_clear_that_its_new_shard_has_executed()
    {
        Read(Other, "a");
        ChangeRouting(_cluster.Shards.Where((_, shard) => shard != _home));
        Task set = Keyspace.SetAsync(Moving, "1").AsTask();
        Succeed(Keyspace.ClearAsync().AsTask());
        Assert.Null(Read(Keyspace, Moving));
        Assert.IsType<GridUnavailableException>(set.Exception?.InnerException);
    }

    [Fact]
    public void A_rerouted_write_survives_an_earlier_clear_that_only_its_new_shard_rejected()
    {
        Read(Other, "a");
        _cluster.Shards[_home].ChangedKeyspace = "k";
        Task clear = Keyspace.ClearAsync().AsTask();
        _cluster.Run(100);
        ChangeRouting(_cluster.Shards);
        Succeed(clear, Keyspace.SetAsync(Moving, "1").AsTask());
        Assert.Equal("1", Read(Keyspace, Moving));
    }

    [Theory]
    [InlineData(false, "earlier")]
    [InlineData(true, "later")]
    public void A_rerouted_procedure_does_not_overwrite_a_later_write_to_another_keyspace(bool isFollowed, string expected)
    {
        string key = KeyOn(_home);
        _cluster.Get(Batch("0", (Other, key)));
        ChangeRouting(_cluster.Shards);
        Task procedure = Keyspace.Bytes.CallAsync<string, string>("p", key, $"other {key} earlier").AsTask();
        Succeed(isFollowed ? Other.SetAsync(key, "later").AsTask() : procedure);
        Assert.Equal((expected, isFollowed), (Read(Other, key), procedure.IsFaulted));
    }

    private static string KeyOn(int shard) =>
        Enumerable.Range(0, 100).Select(static i => $"key{i}").First(key => ShardHash.Shard(Encoding.UTF8.GetBytes(key), Shards) == shard);

    private static ValueTask<GridBatchResult> Batch(string value, params (IKeyspace<string, string> Keyspace, string Key)[] keys)
    {
        GridBatch batch = new();
        foreach ((IKeyspace<string, string> keyspace, string key) in keys)
            batch.Set(keyspace, key, value);
        return batch.ExecuteAsync();
    }

    private static async Task<int> CountAsync(IKeyspace<string, string> keyspace)
    {
        int count = 0;
        await foreach (var _ in keyspace.ScanAsync().ConfigureAwait(false))
            count++;
        return count;
    }

    private OperationScope ScopeOf<T>(ValueTask<T> call)
    {
        _ = call.AsTask();
        _cluster.Run(100);
        return new OperationReader(_cluster.Arrived[^1], 1).TryRead(out Operation sent) ? sent.Scope : throw new InvalidOperationException();
    }

    private void ChangeRouting(IEnumerable<FakeShard> informed)
    {
        _cluster.SingleShardKeyspace = "k";
        foreach (FakeShard shard in informed)
            shard.ChangedKeyspace = "k";
    }

    private string? Read(IKeyspace<string, string> keyspace, string key) => _cluster.Get(keyspace.GetAsync(key)).Value;

    private void Succeed(params Task[] calls)
    {
        _cluster.Run(2000);
        Assert.All(calls, static call => Assert.True(call.IsCompletedSuccessfully, call.Exception?.ToString() ?? "not completed"));
    }
}
