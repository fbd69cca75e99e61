using Grid.Client;
using Grid.DurableStreams.Storage;
using Grid.Tests.Simulation.Port;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Tests.RoundTrips;

/// <summary>Pins the round trips of each kind of call, which src/docs/internals/requests.md publishes.</summary>
public sealed class RoundTripTests : IDisposable
{
    /// <summary>Enough calls for each to start while several others are in flight.</summary>
    private const int Overlapping = 20;

    private readonly FixedDelayCluster _cluster = new();
    private int _calls;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace<string, long> Numbers => _cluster.Grid.GetKeyspace<string, long>("numbers");

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_get_takes_one() =>
        Assert.Equal(1, _cluster.Count(() => Numbers.GetAsync("key", cancellationToken: Token).AsTask(), Overlapping));

    [Theory]
    [InlineData(1)]
    [InlineData(Overlapping)]
    public void A_set_takes_two_even_behind_other_writes_of_its_key(int calls) =>
        Assert.Equal(2, _cluster.Count(() => Numbers.SetAsync("key", 1, cancellationToken: Token).AsTask(), calls));

    [Fact]
    public void A_persisted_set_takes_two()
    {
        using FixedDelayCluster cluster = new(hasDisks: true);
        IKeyspace<string, long> numbers = cluster.Grid.GetKeyspace<string, long>("numbers");
        CallOptions persisted = new() { Durability = Durability.Persisted };
        Assert.Equal(2, cluster.Count(() => numbers.SetAsync("key", 1, options: persisted, cancellationToken: Token).AsTask()));
    }

    [Fact]
    public void A_free_lock_takes_three_and_its_release_two()
    {
        Assert.Equal(3, _cluster.Count(AcquireAsync));
        Assert.Equal(3 + 2, _cluster.Count(async () => await (await AcquireAsync()).DisposeAsync()));

        Task<HeldLock> AcquireAsync() => _cluster.Grid.GetLock($"lock{_calls++}").AcquireAsync(Token).AsTask();
    }

    [Theory]
    [InlineData(0, false, 2)]
    [InlineData(1, false, 4)]
    [InlineData(1, true, 5)]
    public void A_batch_takes_two_more_on_several_shards_and_one_more_to_fetch(int otherShard, bool isMissing, int expected) =>
        Assert.Equal(expected, _cluster.Count(async () =>
        {
            GridBatch batch = new();
            batch.Increment(Numbers, _cluster.KeyOn(0));
            batch.Increment(Numbers, $"{_cluster.KeyOn(otherShard)}{(isMissing ? _calls++ : 0)}");
            await batch.ExecuteAsync(cancellationToken: Token);
        }));

    [Theory]
    [InlineData(0, 3)]
    [InlineData(1, 5)]
    public void An_interactive_transaction_adds_one_for_its_read(int otherShard, int expected)
    {
        Assert.Equal(expected, _cluster.Count(() => _cluster.Grid.RunTransactionAsync(CopyAsync, cancellationToken: Token).AsTask()));

        async Task CopyAsync(IGridTransaction transaction)
        {
            (await transaction.GetAsync(Numbers, _cluster.KeyOn(0))).TryGet(out long number);
            transaction.Set(Numbers, _cluster.KeyOn(0), number + 1);
            transaction.Set(Numbers, $"{_cluster.KeyOn(otherShard)}copy", number);
        }
    }

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 3)]
    public void A_new_unique_value_adds_one(bool isNew, int expected)
    {
        IKeyspace<string, string> accounts = _cluster.Grid.GetKeyspace<string, string>(FixedDelayCluster.UniqueKeyspace);
        Assert.Equal(expected, _cluster.Count(() =>
            accounts.SetAsync("key", $$"""{"mail":"{{(isNew ? _calls++ : 0)}}"}""", cancellationToken: Token).AsTask()));
    }

    /// <summary>The publisher above the partition uses the thread pool, so it can't run in the simulation.</summary>
    [Fact]
    public void Appending_an_event_takes_two()
    {
        PartitionStore partition = new ProviderStore(_cluster.Grid, "events", Durability.Replicated).GetPartition(0);
        LogEntry entry = new(LogEntryKind.Events, StreamId.Create("orders", "1")) { Events = [new byte[1]] };
        Assert.Equal(2, _cluster.Count(() => partition.AppendAsync([entry.Encode()])));
    }

    [Fact]
    public void Enqueuing_a_job_takes_two()
    {
        WorkQueue<string> queue = _cluster.Grid.GetWorkQueue<string>("mail");
        Assert.Equal(2, _cluster.Count(() => queue.EnqueueAsync("job", cancellationToken: Token).AsTask(), Overlapping));
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(100, 2 + 5)]
    public void Pipelined_scripts_take_one_write_and_one_transaction(int scripts, int expected)
    {
        PortConnection connection = _cluster.ConnectToPort();
        Assert.Equal(expected, _cluster.Count(() => Task.WhenAll(Enumerable.Range(0, scripts).Select(RunAsync))));

        async Task RunAsync(int number)
        {
            TaskCompletionSource<string?> result = new();
            string key = $"{_cluster.KeyOn(number % FixedDelayCluster.Shards)}{_calls++}";
            connection.Send(["EVAL", "return redis.call('INCR', KEYS[1])", "1", key], reply => result.SetResult(reply?.Text));
            Assert.Equal("1", await result.Task);
        }
    }
}
