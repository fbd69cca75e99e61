using System.Text;
using System.Threading.Channels;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Feeds;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Testing;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the watches of single keys against a real primary. No timer fires, so nothing is found by polling.</summary>
public sealed class KeyWatchTests : IAsyncDisposable
{
    private readonly Shard _shard = new();
    private readonly OperationDispatcher _dispatcher;
    private readonly ChangeFeeds _feeds;
    private readonly Channel<string> _changed = Channel.CreateUnbounded<string>();

    public KeyWatchTests()
    {
        AdjustedTime time = new(TimeProvider.System) { MapDelay = static _ => Timeout.InfiniteTimeSpan };
        _dispatcher = new(new GridClientOptions(), new ShardRouter(_shard), _shard, time, ThreadPoolWorkQueue.Instance, new Random(1));
        _feeds = new ChangeFeeds(_dispatcher);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _dispatcher.DisposeAsync();
        _feeds.Close();
    }

    [Fact]
    public async Task Only_the_watch_of_a_changed_key_is_notified_however_many_there_are()
    {
        await WatchAsync([.. Enumerable.Range(0, 10_000).Select(static i => $"queue:{i}")]);
        foreach (string key in new[] { "queue:0", "queue:9999", "queue:5000", "queue:0" })
        {
            _shard.Do(Op.Set($"{key} and more"), Op.Set("queue:"), Op.Set(key) with { Keyspace = "other" }, Op.Set(key));
            Assert.Equal(key, await _changed.Reader.ReadAsync(Token));
        }

        Assert.Equal(4, _shard.ReportedChanges);
        Assert.Equal(1, _shard.MostPollsInBatch);
    }

    [Fact]
    public async Task A_disposed_watch_is_not_notified_and_a_clear_notifies_all_others()
    {
        KeyWatch[] watches = await WatchAsync("a", "a", "b", "c");
        watches[0].Dispose();
        watches[2].Dispose();
        _shard.Do(Op.Set("b"), Op.Set("a"));
        Assert.Equal("a", await _changed.Reader.ReadAsync(Token));
        _shard.Do(Op.Clear());
        string[] cleared = [await _changed.Reader.ReadAsync(Token), await _changed.Reader.ReadAsync(Token)];
        Assert.Equal(["a", "c"], cleared.Order());
    }

    [Fact]
    public async Task A_client_can_have_more_watches_on_a_shard_than_fit_in_a_batch()
    {
        await _dispatcher.OpenAsync(timeoutMs: 60_000, Token);
        _shard.Do(Op.Set("first"));
        ChangeReader[] readers = [.. Enumerable.Range(0, 1100).Select(i => new ChangeReader(
            _feeds, "ks", new WatchOptions { Prefix = Encoding.UTF8.GetBytes($"{i}."), Position = new() }, _dispatcher.Shards, 0, 1))];
        await Task.WhenAll(readers.Select(static reader => reader.Started)).WaitAsync(Token);
        _shard.Do(Op.Set("0."), Op.Set("1099."));
        Assert.NotNull((await readers[0].ReadAsync(Token)).Bytes);
        Assert.NotNull((await readers[^1].ReadAsync(Token)).Bytes);
    }

    [Fact]
    public void A_shard_holds_the_polls_of_thousands_of_clients()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        rig.Do(Op.Set("first"));
        ChangeAnswer now = new ChangeWatcher().Ask(rig)!;
        Ticket[] polls = [.. Enumerable.Range(1, 2000).Select(client =>
            new ChangeWatcher((ulong)client) { Next = now.Next, Lineage = now.Lineage }.Begin(rig))];
        Assert.All(polls, static poll => Assert.True(poll.IsWaiting));
    }

    /// <summary>Starts watches, and waits for the first notification of each.</summary>
    private async Task<KeyWatch[]> WatchAsync(params string[] keys)
    {
        await _dispatcher.OpenAsync(timeoutMs: 60_000, Token);
        _shard.Do(Op.Set("first"));
        TaskCompletionSource started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int starting = keys.Length;
        KeyWatch[] watches = [.. keys.Select(key => _feeds.Keys.Start("ks", Encoding.UTF8.GetBytes(key), hasChanged =>
        {
            if (hasChanged)
                _changed.Writer.TryWrite(key);
            else if (Interlocked.Decrement(ref starting) == 0)
                started.SetResult();
        }))];
        await started.Task.WaitAsync(Token);
        await _shard.WaitForPollAsync();
        Assert.All(watches, static watch => Assert.True(watch.IsActive));
        return watches;
    }

    /// <summary>The transport to the only shard.</summary>
    private sealed class Shard : IShardTransport, IClusterInfoSource
    {
        private readonly PrimaryRig _rig = new(new PrimaryOptions { Replicas = 0 });
        private (Ticket Ticket, bool HasKeyList)? _lastPoll;
        private int _reportedChanges;

        public int ReportedChanges => _reportedChanges;

        public int MostPollsInBatch { get; private set; }

        public ValueTask<ClusterInfo> GetAsync() => new(new ClusterInfo(1, 65536, 1 << 26, "test"));

        public void Do(params Op[] operations)
        {
            lock (_rig)
                _rig.Do(operations);
        }

        public async Task WaitForPollAsync()
        {
            while (!IsHolding())
                await Task.Delay(1, Token);

            bool IsHolding()
            {
                lock (_rig)
                    return _lastPoll is { Ticket.Bytes.Task.IsCompleted: false, HasKeyList: true };
            }
        }

        public async ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
        {
            Ticket ticket = new() { Bytes = new(TaskCreationOptions.RunContinuationsAsynchronously) };
            lock (_rig)
            {
                RequestHeader.Read(request.Span, out int polls);
                new OperationReader(request.Span, polls).TryRead(out Operation first);
                _lastPoll = (ticket, KeyList.IsIn(first));
                MostPollsInBatch = Math.Max(MostPollsInBatch, polls);
                _rig.Core.Execute(ticket, request, _rig.Now);
            }

            byte[] reply = await ticket.Bytes.Task;
            Interlocked.Add(ref _reportedChanges, Answer.Read(reply).Results.Sum(static result => new ChangePageReader(result.Bytes).Count));
            PooledBuffer received = PooledBuffer.RentReceived(reply.Length);
            reply.CopyTo(received.WritableSpan);
            return received;
        }
    }
}
