using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Feeds;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Replication.Primary;
using Grid.Testing;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the client's watch loops against a real primary, over a transport that loses replies.</summary>
public sealed class WatchTests : IAsyncDisposable
{
    private static readonly AsyncLocal<string?> Caller = new();

    private readonly Way _way = new(new PrimaryOptions { Replicas = 0, BacklogBytesMax = 100_000 });
    private readonly GridClient _client;

    public WatchTests() => _client = new GridClient(MakeDispatcher(), new SimulatedCluster.FailingSerializer());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace<string, string> Keyspace => _client.GetKeyspace<string, string>("ks");

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    /// <summary>Creates a clock that completes delays but never times out, because these tests may be starved of CPU time.</summary>
    private static AdjustedTime CreateClock() =>
        new(TimeProvider.System) { MapDelay = static delay => delay <= TimeSpan.FromSeconds(2) ? delay : Timeout.InfiniteTimeSpan };

    private OperationDispatcher MakeDispatcher() =>
        new(new GridClientOptions { RetryDelayMax = TimeSpan.FromMilliseconds(10) },
            new ShardRouter(_way), _way, CreateClock(), ThreadPoolWorkQueue.Instance, new Random(1));

    [Fact]
    public async Task Lost_answers_make_nothing_twice_and_nothing_missing()
    {
        ChangePosition position = await Keyspace.GetPositionAsync(cancellationToken: Token);
        _way.LosesEvery = 3;
        Task[] loops = [.. Enumerable.Range(0, 3).Select(_ => ReadAsync(ChangePosition.Parse(position.ToString())))];
        for (int i = 0; i < 500; i++)
        {
            _way.Write($"k{i % 7}", $"{i}");
            if (i % 50 == 0)
                await Task.Yield();
        }

        await Task.WhenAll(loops).WaitAsync(Token);

        async Task ReadAsync(ChangePosition from)
        {
            int next = 0;
            await foreach (GridChange<string, string> change in Keyspace.WatchAsync(new WatchOptions { Position = from, WithValues = true }, Token))
            {
                Assert.Equal((GridChangeKind.Set, $"k{next % 7}", $"{next}"), (change.Kind, change.Key, change.Value));
                if (++next == 500)
                    break;
            }
        }
    }

    [Fact]
    public async Task A_slow_loop_is_reported_and_continues()
    {
        ChangePosition position = await Keyspace.GetPositionAsync(cancellationToken: Token);
        List<string> reported = [];
        for (int i = 0; i < 10; i++)
            _way.Write("k", $"{i}");
        await foreach (GridChange<string, string> change in Keyspace.WatchAsync(new WatchOptions { Position = position, WithValues = true }, Token))
        {
            reported.Add(change.Kind == GridChangeKind.Missed ? "missed" : change.Value!.TrimEnd());
            Assert.True(change.Concerns("k"));
            if (reported.Count == 1)
            {
                // The next page is prefetched. If that happened between these writes, the later ones would be delivered too, or missed
                // again.
                while (!_way.IsAsked)
                    await Task.Delay(1, Token);
                for (int i = 10; i < 1000; i++)
                    _way.Write("k", $"{i}".PadRight(1000));
            }

            if (change.Kind == GridChangeKind.Missed)
                _way.Write("k", "last");
            if (reported[^1] == "last")
                break;
        }

        int missed = reported.IndexOf("missed");
        Assert.InRange(missed, 10, 400);
        Assert.Equal(Enumerable.Range(0, missed).Select(static i => $"{i}"), reported[..missed]);
        Assert.Equal(["missed", "last"], reported[missed..]);
    }

    [Fact]
    public async Task Heartbeats_are_delivered_on_request_and_disposal_ends_the_loop()
    {
        Assert.Throws<ArgumentOutOfRangeException>(() => Keyspace.WatchAsync(new WatchOptions { SilentAfter = TimeSpan.FromSeconds(1) }, Token));
        ChangePosition position = await Keyspace.GetPositionAsync(cancellationToken: Token);
        _way.LosesEvery = 1;
        await using IAsyncEnumerator<GridChange<string, string>> loop = Keyspace.WatchAsync(new WatchOptions { Position = position, SilentAfter = TimeSpan.FromSeconds(5) }, Token).GetAsyncEnumerator(Token);
        Assert.True(await loop.MoveNextAsync());
        Assert.Equal(GridChangeKind.Silent, loop.Current.Kind);
        Task<bool> next = loop.MoveNextAsync().AsTask();
        await _client.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(async () =>
        {
            // A heartbeat is delivered every five seconds, and this thread may have stalled for that long.
            while (await next)
            {
                Assert.Equal(GridChangeKind.Silent, loop.Current.Kind);
                next = loop.MoveNextAsync().AsTask();
            }
        });
    }

    /// <summary>
    /// All loops of a client share one poll per shard, which outlives the first loop. It must not capture that caller's context.
    /// </summary>
    [Fact]
    public async Task Polls_do_not_capture_the_context_of_a_caller()
    {
        Caller.Value = "the first one";
        await Keyspace.GetPositionAsync(cancellationToken: Token);
        Assert.True(_way.Asked.Was);
        Assert.Null(_way.Asked.By);
    }

    /// <summary>Covers a caller that restarts a loop after the client's disposal ended it, whatever the exception was.</summary>
    [Fact]
    public async Task A_loop_that_begins_after_the_end_of_the_client_ends_at_once()
    {
        ChangePosition position = await Keyspace.GetPositionAsync(cancellationToken: Token);
        await _client.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await Keyspace.GetPositionAsync(cancellationToken: Token));
        await using IAsyncEnumerator<GridChange<string, string>> loop = Keyspace.WatchAsync(new WatchOptions { Position = position }, Token).GetAsyncEnumerator(Token);
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await loop.MoveNextAsync());
    }

    /// <summary>Covers a loop that started while the client had a different shard layout, or just before it learned the new one.</summary>
    [Fact]
    public async Task A_loop_whose_feed_has_lost_its_position_ends_with_the_client()
    {
        _way.LosesEvery = 1;
        await using OperationDispatcher dispatcher = MakeDispatcher();
        await dispatcher.OpenAsync(timeoutMs: 60_000, Token);
        ChangeFeeds feeds = new(dispatcher);
        using ChangeReader reader = new(feeds, "ks", new WatchOptions { Position = new ChangePosition() }, dispatcher.Shards, 0, 1);
        feeds.Of([.. dispatcher.Shards], 0);
        await dispatcher.DisposeAsync();
        feeds.Close();
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await reader.ReadAsync(Token));
    }

    [Theory]
    [InlineData("")]
    [InlineData("AA")]
    [InlineData("AQ5")]
    [InlineData("no position")]
    public void An_invalid_position_is_rejected(string text)
    {
        Assert.False(ChangePosition.TryParse(text, out _));
        Assert.Throws<FormatException>(() => ChangePosition.Parse(text));
    }

    /// <summary>The transport to the only shard.</summary>
    private sealed class Way(PrimaryOptions options) : IShardTransport, IClusterInfoSource
    {
        private readonly PrimaryRig _rig = new(options);
        private int _calls;

        /// <summary>Drops one in this many replies; 0 for none.</summary>
        public int LosesEvery { get; set; }

        /// <summary>Whether the shard was polled, and the ambient context of the poll.</summary>
        public (bool Was, string? By) Asked { get; private set; }

        /// <summary>Whether the client has a long poll pending at the shard.</summary>
        public bool IsAsked
        {
            get
            {
                lock (_rig)
                    return _rig.Core.WatchersWaiting > 0;
            }
        }

        public ValueTask<ClusterInfo> GetAsync() => new(new ClusterInfo(1, 65536, 1 << 26, "test"));

        public void Write(string key, string value)
        {
            lock (_rig)
            {
                _rig.Do(Op.Set(key, value));
                _rig.Wait(1);
            }
        }

        public async ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
        {
            Asked = (true, Caller.Value);
            Ticket ticket = new() { Bytes = new(TaskCreationOptions.RunContinuationsAsynchronously) };
            lock (_rig)
                _rig.Core.Execute(ticket, request, _rig.Now);
            byte[] reply = LosesEvery == 1 ? [] : await ticket.Bytes.Task;
            if (LosesEvery > 0 && Interlocked.Increment(ref _calls) % LosesEvery == 0)
                throw new TimeoutException("The answer is lost.");
            PooledBuffer received = PooledBuffer.RentReceived(reply.Length);
            reply.CopyTo(received.WritableSpan);
            return received;
        }
    }
}
