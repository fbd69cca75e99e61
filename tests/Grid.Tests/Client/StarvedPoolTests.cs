using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Tests.Transport;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests that a timeout names a starved thread pool, and only then.</summary>
public sealed class StarvedPoolTests
{
    private const int TimeoutMs = 1000;

    private readonly VirtualTime _time = new();
    private readonly StepQueue _pool = new();

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(true, false)]
    public void A_timeout_names_the_pool_only_if_its_queue_has_stalled(bool isWrite, bool isStarved)
    {
        StepQueue work = new();
        GridClientOptions options = new() { Timeout = TimeSpan.FromMilliseconds(TimeoutMs) };
        ShardRouter router = new(new Silent(), new RouteTable());
        OperationDispatcher dispatcher = new(options, router, new Silent(), _time, work, new Random(1));
        dispatcher.Calls.PoolDelay = new PoolDelay(_pool, _time);
        IKeyspace<string, string> keys = new GridClient(dispatcher, GridJsonSerializer.Instance).GetKeyspace<string, string>("k");

        // The time in which the client is idle is no delay.
        Advance(10 * TimeoutMs);
        CancellationToken token = TestContext.Current.CancellationToken;
        Task call = isWrite
            ? keys.SetAsync("a", "b", cancellationToken: token).AsTask()
            : keys.GetAsync("a", cancellationToken: token).AsTask();
        for (int step = 0; step < TimeoutMs; step++)
        {
            work.RunAll();
            if (!isStarved)
                _pool.RunAll();
            Advance(PipelineSettings.TickMs);
        }

        GridException error = Assert.IsAssignableFrom<GridException>(call.Exception?.InnerException);
        Assert.Equal(isStarved, error.Message.Contains("thread pool", StringComparison.Ordinal));
    }

    [Fact]
    public void A_late_tick_counts_only_for_the_calls_that_it_has_delayed()
    {
        PoolDelay delay = new(_pool, _time);
        delay.OnTimerStarted();
        Advance(700);
        delay.OnTick();
        _pool.RunAll();

        Advance(TimeoutMs);
        Assert.Contains("waited 700 ms", delay.Describe(TimeoutMs), StringComparison.Ordinal);
        Advance(1);
        Assert.Empty(delay.Describe(TimeoutMs));
    }

    private void Advance(int ms) => _time.AdvanceTo(_time.NowMs + ms);

    private sealed class Silent : IShardTransport, IClusterInfoSource
    {
        public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request) => new(new TaskCompletionSource<PooledBuffer>().Task);

        public ValueTask<ClusterInfo> GetAsync() => new(new ClusterInfo(1, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "fake"));
    }
}
