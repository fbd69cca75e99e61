using Grid.Client;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Checks that writes wait while too few copies are in sync, and that other operations continue.</summary>
public sealed class ReplicaWaitTests
{
    private static readonly CallOptions Within200Ms = new() { Timeout = TimeSpan.FromMilliseconds(200) };

    private readonly SimulatedCluster _cluster = new(1, shards: 1);

    private IKeyspace Keyspace => _cluster.Grid.GetKeyspace("k");

    [Fact]
    public void A_write_takes_effect_once_copies_are_back()
    {
        _cluster.Get(Keyspace.SetAsync("a"u8, "0"u8));
        _cluster.Shards[0].LacksReplicas = true;
        Task<SetResult>[] sets = [.. "123"u8.ToArray().Select(value => Keyspace.SetAsync("a"u8, [value]).AsTask())];
        Task<long> clear = _cluster.Grid.GetKeyspace("other").ClearAsync().AsTask();
        _cluster.Run(2000);
        Assert.DoesNotContain(sets, static set => set.IsCompleted);
        Assert.False(clear.IsCompleted);
        Assert.Null(_cluster.Get(Keyspace.GetAsync("b"u8)));

        _cluster.Shards[0].LacksReplicas = false;
        _cluster.Run(500);
        Assert.All(sets, static set => Assert.True(set.IsCompletedSuccessfully && set.Result.Applied));
        Assert.True(clear.IsCompletedSuccessfully);
        Assert.Equal(["0", "1", "2", "3"], _cluster.Shards[0].Applied.Select(static applied => applied.Token));
        Assert.Equal("3"u8, _cluster.Get(Keyspace.GetAsync("a"u8))!);
    }

    [Fact]
    public void The_writes_of_a_many_call_follow_a_waiting_write_to_their_key()
    {
        _cluster.Get(Keyspace.SetAsync("a"u8, "0"u8));
        _cluster.Shards[0].LacksReplicas = true;
        Task first = Keyspace.SetAsync("a"u8, "1"u8).AsTask();
        _cluster.Run(1000);
        _cluster.Shards[0].LacksReplicas = false;
        _cluster.Get(Keyspace.SetManyAsync([new("a"u8.ToArray(), "2"u8.ToArray()), new("a"u8.ToArray(), "3"u8.ToArray())]));
        Assert.True(first.IsCompletedSuccessfully);
        Assert.Equal(["0", "1", "2", "3"], _cluster.Shards[0].Applied.Select(static applied => applied.Token));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(300)]
    public void A_read_waits_for_an_earlier_write_to_its_key(int delayMs)
    {
        _cluster.Get(Keyspace.SetAsync("a"u8, "0"u8));
        _cluster.Shards[0].LacksReplicas = true;
        Task set = Keyspace.SetAsync("a"u8, "1"u8).AsTask();
        if (delayMs > 0)
            _cluster.Run(delayMs);
        ValueTask<byte[]?> get = Keyspace.GetAsync("a"u8);
        _cluster.Run(1000);
        Assert.False(get.IsCompleted);

        _cluster.Shards[0].LacksReplicas = false;
        Assert.Equal("1"u8, _cluster.Get(get)!);
        Assert.True(set.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_waiting_read_times_out_with_the_reason()
    {
        _cluster.Shards[0].LacksReplicas = true;
        _ = Keyspace.SetAsync("a"u8, "1"u8).AsTask();
        _cluster.Run(100);
        GridTimeoutException error = Assert.Throws<GridTimeoutException>(() => _cluster.Get(Keyspace.GetAsync("a"u8, Within200Ms)));
        Assert.Contains("earlier write", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_waiting_read_runs_before_a_later_write_that_needs_no_replicas()
    {
        _cluster.Get(Keyspace.SetAsync("a"u8, "0"u8));
        _cluster.Shards[0].LacksReplicas = true;
        _ = Keyspace.SetAsync("a"u8, "1"u8).AsTask();
        _cluster.Run(100);
        ValueTask<byte[]?> get = Keyspace.GetAsync("a"u8);
        _cluster.Get(Keyspace.SetAsync("a"u8, "2"u8, default, new CallOptions { Durability = Durability.Primary }));
        Assert.Equal("0"u8, _cluster.Get(get)!);
    }

    [Fact]
    public void One_that_is_joined_later_keeps_its_place()
    {
        _cluster.Shards[0].LacksReplicas = true;
        Task first = Keyspace.SetAsync("a"u8, "1"u8).AsTask();
        _cluster.Run(300);
        Task second = Keyspace.SetAsync("a"u8, "2"u8).AsTask();
        Task large = Keyspace.SetAsync("a"u8, new byte[100_000]).AsTask();
        _cluster.Shards[0].LacksReplicas = false;
        _cluster.Run(500);
        Assert.All([first, second, large], static call => Assert.True(call.IsCompletedSuccessfully));
        Assert.Equal([1, 1, 100_000], _cluster.Shards[0].Applied.Select(static applied => applied.Token.Length));
        Assert.Equal("1", _cluster.Shards[0].Applied[0].Token);
    }

    [Fact]
    public void The_timeout_error_names_the_reason_for_the_wait()
    {
        _cluster.Shards[0].LacksReplicas = true;
        Task set = Keyspace.SetAsync("a"u8, "1"u8, default, Within200Ms).AsTask();
        _cluster.Run(150);
        Assert.False(set.IsCompleted);
        _cluster.Run(100);
        GridNotEnoughReplicasException error = Assert.IsType<GridNotEnoughReplicasException>(set.Exception!.InnerException);
        Assert.Equal((0, "k"), (error.Shard, error.Keyspace));
        Assert.Contains("within 200 ms", error.Message, StringComparison.Ordinal);
        Assert.False(error.IsRejectedEarly);
        _cluster.Shards[0].LacksReplicas = false;
        _cluster.Run(1000);
        Assert.Empty(_cluster.Shards[0].Applied);
    }

    [Fact]
    public void A_write_that_needs_no_replicas_is_not_undone_by_one_that_waits()
    {
        _cluster.Shards[0].LacksReplicas = true;
        Task waiting = Keyspace.SetAsync("a"u8, "1"u8).AsTask();
        _cluster.Run(100);
        _cluster.Get(Keyspace.SetAsync("a"u8, "2"u8, default, new CallOptions { Durability = Durability.Primary }));
        Assert.True(Assert.IsType<GridNotEnoughReplicasException>(waiting.Exception!.InnerException).IsRejectedEarly);
        _cluster.Shards[0].LacksReplicas = false;
        _cluster.Run(1000);
        Assert.Equal("2"u8, _cluster.Get(Keyspace.GetAsync("a"u8))!);
    }

    /// <summary>A waiting write releases its capacity regardless of its outcome.</summary>
    [Fact]
    public async Task Places_are_given_back()
    {
        SimulatedCluster cluster = new(1, shards: 1, static options => options.OperationsOutstandingMax = 10);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        for (int round = 0; round < 5; round++)
        {
            cluster.Shards[0].LacksReplicas = true;
            Task<SetResult>[] sets = [.. Enumerable.Range(0, 10).Select(i => keyspace.SetAsync([(byte)i], "1"u8, default, i % 2 == 0 ? Within200Ms : default).AsTask())];
            cluster.Run(300);
            cluster.Shards[0].LacksReplicas = false;
            cluster.Run(300);
            Assert.Equal(5, sets.Count(static set => set.IsCompletedSuccessfully));
        }

        cluster.Get(keyspace.SetManyAsync([.. Enumerable.Range(0, 10).Select(static i => KeyValuePair.Create<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>(new[] { (byte)i }, default))]));
        cluster.Shards[0].LacksReplicas = true;
        Task last = keyspace.SetAsync("a"u8, "1"u8).AsTask();
        cluster.Run(100);
        await cluster.Dispatcher.DisposeAsync();
        cluster.Run(100);
        Assert.IsType<GridNotEnoughReplicasException>(last.Exception!.InnerException);
    }
}
