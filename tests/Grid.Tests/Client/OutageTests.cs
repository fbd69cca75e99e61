using Grid.Client;
using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests which calls fail fast during an outage, on virtual time.</summary>
public sealed class OutageTests
{
    private const int Shards = 3;

    private readonly SimulatedCluster _cluster = new(seed: 1, Shards);
    private readonly List<bool> _changes = [];

    public OutageTests()
    {
        Outages.OnChanged = cause => _changes.Add(cause is not null);
        _cluster.Get(Keyspace.SetAsync(KeyOn(0), "0"u8));
    }

    private OutageTracker Outages => _cluster.Dispatcher.Outages;

    private IKeyspace Keyspace => _cluster.Grid.GetKeyspace("k");

    [Fact]
    public void A_default_client_waits_in_every_call_and_sends_no_probe()
    {
        Refuse(0, 1, 2);
        TimeOutOn(0);
        _cluster.Run(1000);
        int calls = _cluster.Calls;
        _cluster.Run(20_000);

        Assert.Equal(calls, _cluster.Calls);
        Assert.False(IsRejected(Keyspace.GetAsync(KeyOn(0))));
    }

    [Fact]
    public void A_failover_within_the_timeout_fails_no_call()
    {
        Outages.IsOptional = true;
        Refuse(0, 1, 2);
        Assert.ThrowsAny<GridException>(() => _cluster.Get(Keyspace.GetAsync(KeyOn(0), new CallOptions { Timeout = TimeSpan.FromSeconds(1) })));
        _cluster.Run(2000);
        ValueTask<SetResult> set = Keyspace.SetAsync(KeyOn(1), "1"u8);
        _cluster.After(1000, () => Refuse());

        Assert.True(_cluster.Get(set).Applied);
        Assert.Empty(_changes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void One_timeout_reveals_the_whole_outage_and_the_client_recovers_without_a_call(bool isSilent)
    {
        Outages.IsOptional = true;
        _cluster.FaultRates = isSilent ? FaultRates.None with { Silent = 1 } : FaultRates.None with { Refused = 1 };
        TimeOutOn(0);
        _cluster.Run(1500);

        Assert.True(IsRejected(Keyspace.SetAsync(KeyOn(1), "lost"u8)));
        Assert.True(IsRejected(Keyspace.GetManyAsync([KeyOn(1), KeyOn(2)])));
        Assert.True(IsRejected(Keyspace.ClearAsync()));
        Assert.True(IsRejected(Keyspace.GetStatisticsAsync()));
        _cluster.Run(60_000);
        _cluster.FaultRates = FaultRates.None;
        _cluster.Run(15_000);

        Assert.Equal([true, false], _changes);
        Assert.Null(_cluster.Get(Keyspace.GetAsync(KeyOn(1))));
        Assert.Equal("0"u8, _cluster.Get(Keyspace.GetAsync(KeyOn(0)))!);
        int calls = _cluster.Calls;
        _cluster.Run(20_000);
        Assert.Equal(calls, _cluster.Calls);
    }

    [Fact]
    public void The_outage_of_one_shard_spares_the_others()
    {
        Outages.IsOptional = true;
        Refuse(1);
        TimeOutOn(1);
        _cluster.Run(20_000);

        Assert.True(IsRejected(Keyspace.GetAsync(KeyOn(1))));
        Assert.True(IsRejected(Keyspace.DeleteManyAsync([KeyOn(0), KeyOn(1)])));
        Assert.Equal("0"u8, _cluster.Get(Keyspace.GetAsync(KeyOn(0)))!);
    }

    [Fact]
    public void Short_timeouts_reveal_an_outage_to_the_one_keyspace_that_fails_fast()
    {
        Outages.FailFastOn("k");
        Refuse(0, 1, 2);
        Assert.ThrowsAny<GridException>(() => _cluster.Get(Keyspace.GetAsync(KeyOn(0), new CallOptions { Timeout = TimeSpan.FromSeconds(1) })));
        _cluster.Run(5500);

        Assert.True(IsRejected(Keyspace.GetAsync(KeyOn(2))));
        Assert.False(IsRejected(_cluster.Grid.GetKeyspace("other").GetAsync(KeyOn(2))));
    }

    [Fact]
    public void The_client_recovers_when_the_cluster_returns_with_other_shards()
    {
        Outages.IsOptional = true;
        Refuse(0, 1, 2);
        TimeOutOn(0);
        _cluster.Run(10_000);
        _cluster.Recreate(shards: 5);
        _cluster.Run(20_000);

        Assert.Equal([true, false], _changes);
        Assert.True(_cluster.Get(Keyspace.SetAsync("a"u8, "1"u8)).Applied);
    }

    private byte[] KeyOn(int shard) => Enumerable.Range(1, 255).Select(static number => new[] { (byte)number })
        .First(key => _cluster.Dispatcher.Routing.ShardOf("k", key, Shards) == shard);

    private void Refuse(params int[] shards)
    {
        for (int shard = 0; shard < Shards; shard++)
            _cluster.Shards[shard].Refusing = shards.Contains(shard) ? Refusing.Unavailable : Refusing.Nothing;
    }

    private void TimeOutOn(int shard) =>
        Assert.False(OutageTracker.IsRejection(Assert.ThrowsAny<GridException>(() => _cluster.Get(Keyspace.GetAsync(KeyOn(shard))))));

    /// <summary>Returns whether a call fails before any time has passed.</summary>
    private bool IsRejected<T>(ValueTask<T> call)
    {
        Task task = call.AsTask();
        _cluster.Run(0);
        return task.Exception?.InnerException is { } failure && OutageTracker.IsRejection(failure);
    }
}
