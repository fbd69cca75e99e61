using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Hosting;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Serialization;
using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Stores;
using Grid.Silo;
using Grid.Silo.InProcess;
using Grid.Transport;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests pops and waits on a real shard, from a client with a short call timeout whose requests meet a fault.</summary>
public sealed class WaitOutageTests : IShardTransport, IAsyncLifetime
{
    private static readonly CallOptions LongTimeout = new() { Timeout = Until.Limit };
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly FakeTimeProvider _waitTime = new();
    private readonly CancellationTokenSource _cancel = new();
    private readonly ConcurrentQueue<string> _losses = new();
    private readonly InProcessTransport _shard;
    private readonly GridClient _worker;
    private readonly GridClient _healthy;
    private volatile Fault _fault;
    private volatile bool _isPushLookedUp;

    /// <summary>
    /// Spares reads until a write has failed. An attempt that times out before it is sent is repeated only after a read has succeeded.
    /// </summary>
    private volatile bool _startsWithWrite;

    private int _writesWithoutMemory;
    private int _failedWrites;
    private int _failedReads;
    private int _failedLookups;
    private int _answeredLookups;
    private int _answeredReads;

    public WaitOutageTests()
    {
        GridSettings settings = new(Options.Create(new GridOptions { ShardCount = 1 }));
        CommandHost commands = new() { Commands = static () => CommandTable.Standard };
        _shard = new InProcessTransport(settings, TimeProvider.System, commands, new NodeStores());
        _worker = Connect(this, TimeSpan.FromMilliseconds(100));
        _healthy = Connect(_shard, Until.Limit);
    }

    public enum Fault
    {
        None,
        NoPrimary,
        Congested,
        RequestLost,
        ReplyLost,

        /// <summary>Writes are applied but cannot be confirmed, while reads succeed.</summary>
        Unconfirmed,

        /// <summary>Writes are lost, while lookups and reads succeed.</summary>
        WriteLost,
    }

    private GridList<int> Queue => _worker.GetKeyspace("k").GetList<int>("queue");

    private GridList<int> Actual => _healthy.GetKeyspace("k").GetList<int>("queue");

    /// <summary>A request in an unknown epoch is never applied, so the client first learns the epoch.</summary>
    public async ValueTask InitializeAsync() => await Queue.CountAsync(LongTimeout);

    public async ValueTask DisposeAsync()
    {
        await _worker.DisposeAsync();
        await _healthy.DisposeAsync();
        _shard.Dispose();
        _cancel.Dispose();
    }

    [Theory]
    [InlineData(Fault.NoPrimary)]
    [InlineData(Fault.Congested)]
    [InlineData(Fault.RequestLost)]
    [InlineData(Fault.ReplyLost)]
    public async Task A_wait_outlasts_an_outage_and_pops_once(Fault fault)
    {
        await Actual.PushManyAsync([1, 2]);
        _fault = fault;
        Task<GridValue<int>> pop = Queue.WaitAndPopAsync(Hour).AsTask();
        await Until.TrueAsync("an attempt has timed out", () => _failedLookups + _failedReads > 0 || pop.IsCompleted);
        _fault = Fault.None;
        Assert.Equal(1, (await pop).Value);
        await ExpectAsync(2);
    }

    [Fact]
    public async Task A_canceled_wait_is_not_run_by_the_next_primary()
    {
        await Actual.PushAsync(1);
        Task pop = await StartAsync(Fault.NoPrimary, () => Queue.WaitAndPopAsync(Hour, options: LongTimeout, cancellationToken: _cancel.Token));
        await _cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => pop.WaitAsync(Until.Limit / 2));
        _fault = Fault.None;
        Assert.Equal(1, await Queue.CountAsync(LongTimeout));
    }

    [Theory]
    [InlineData(Fault.RequestLost, false)]
    [InlineData(Fault.ReplyLost, true)]
    public async Task A_canceled_move_that_may_have_run_is_only_looked_up(Fault fault, bool hasRun)
    {
        await Actual.PushAsync(1);
        GridList<int> active = _worker.GetKeyspace("k").GetList<int>("active");
        Task<GridValue<int>> move = await StartAsync(
            fault, () => Queue.WaitAndMoveAsync(active, Hour, options: LongTimeout, cancellationToken: _cancel.Token));
        await _cancel.CancelAsync();
        await Until.TrueAsync("the move is looked up", () => _failedLookups > 0);
        _fault = Fault.None;
        if (hasRun)
            Assert.Equal(1, (await move).Value);
        else
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => move);
        Assert.Equal(hasRun ? 1 : 0, await active.CountAsync(LongTimeout));
    }

    [Fact]
    public async Task A_wait_that_times_out_with_an_unknown_outcome_finds_nothing_and_its_element_goes_back()
    {
        await Actual.PushManyAsync([1, 2]);
        Task<GridValue<int>> pop = await StartAsync(Fault.ReplyLost, () => Queue.WaitAndPopAsync(Hour));
        _waitTime.Advance(Hour);
        Assert.False((await pop).Found);
        await ExpectAsync(2);
        _fault = Fault.None;
        await ExpectAsync(1, 2);
    }

    [Fact]
    public async Task A_move_that_times_out_reports_its_unknown_outcome()
    {
        await Actual.PushAsync(1);
        Task move = await StartAsync(Fault.ReplyLost, () => Queue.WaitAndMoveAsync(_worker.GetKeyspace("k").GetList<int>("active"), Hour));
        _waitTime.Advance(Hour);
        await Assert.ThrowsAsync<GridIndeterminateException>(() => move);
    }

    [Fact]
    public async Task An_element_is_put_back_when_a_full_store_has_capacity_again()
    {
        await Actual.PushManyAsync([1, 2]);
        Task pop = await StartAsync(Fault.ReplyLost, () => Queue.WaitAndPopAsync(Hour, cancellationToken: _cancel.Token));
        await _cancel.CancelAsync();
        await Assert.ThrowsAsync<GridIndeterminateException>(() => pop);
        _writesWithoutMemory = 2;
        _fault = Fault.None;
        await ExpectAsync(1, 2);
        Assert.Equal((0, 0), (_writesWithoutMemory, _losses.Count));
    }

    [Fact]
    public async Task An_element_goes_back_although_its_first_put_back_is_lost()
    {
        await Actual.PushManyAsync([1, 2]);
        Task pop = await StartAsync(Fault.ReplyLost, () => Queue.WaitAndPopAsync(Hour, cancellationToken: _cancel.Token));
        await _cancel.CancelAsync();
        await Assert.ThrowsAsync<GridIndeterminateException>(() => pop);
        _fault = Fault.WriteLost;
        await Until.TrueAsync("the put-back is looked up", () => _isPushLookedUp || !_losses.IsEmpty);
        _fault = Fault.None;
        Assert.Empty(_losses);
        await ExpectAsync(1, 2);
    }

    [Fact]
    public async Task After_a_wait_that_an_outage_used_up_the_next_one_sends_no_write()
    {
        // This caller keeps the key watched, and its second attempt lasts until the end.
        TaskCompletionSource<GridValue<int>> end = new();
        int attempts = 0;
        Task holder = WaitAsync(line: null, Timeout.InfiniteTimeSpan, () => ++attempts > 1 ? new(end.Task) : default);
        await WaitAsync("list", Hour, () =>
        {
            _waitTime.Advance(Hour);
            throw new GridUnavailableException("outage");
        });

        _fault = Fault.RequestLost;
        Task<GridValue<int>> move = Queue.WaitAndMoveAsync(Queue, Hour).AsTask();
        await Until.TrueAsync("a request is lost", () => _failedReads + _failedWrites > 0);
        _waitTime.Advance(Hour);
        Assert.False((await move).Found);
        end.SetResult(new(true, 0));
        await holder;

        Task WaitAsync(string? line, TimeSpan timeout, Func<ValueTask<GridValue<int>>> attempt) => KeyWaiter.WaitAsync(
            ClusterChannel.Of(_worker.GetKeyspace("k")).Calls, new([Queue.Key.Bytes], line, timeout), _ => attempt(), _cancel.Token).AsTask();
    }

    [Fact]
    public async Task The_result_of_an_unresolved_pop_survives_later_writes_and_does_not_hold_up_reads()
    {
        await Actual.PushManyAsync([1, 2, 3]);
        _fault = Fault.Unconfirmed;
        await Until.AnswersAsync("a pop is sent", async () =>
            await Record.ExceptionAsync(async () => await Queue.PopManyAsync(2)) is GridIndeterminateException);
        await Until.TrueAsync("the pop is looked up", () => _failedLookups > 0);
        Assert.Equal(1, await Queue.CountAsync(LongTimeout));
        await _worker.GetKeyspace("k").SetAsync("other"u8, "x"u8, default, LongTimeout);
        _fault = Fault.None;
        await ExpectAsync(1, 2, 3);
        Assert.Empty(_losses);
    }

    [Fact]
    public async Task An_element_that_cannot_go_back_is_reported()
    {
        await Actual.PushAsync(1);
        Task pop = await StartAsync(Fault.ReplyLost, () => Queue.WaitAndPopAsync(Hour, cancellationToken: _cancel.Token));
        await _cancel.CancelAsync();
        await Assert.ThrowsAsync<GridIndeterminateException>(() => pop);
        await _healthy.GetKeyspace("k").SetAsync("queue"u8, "a string"u8);
        _fault = Fault.None;
        await Until.TrueAsync("the loss is reported", () => !_losses.IsEmpty);
        Assert.StartsWith("WRONGTYPE", Assert.Single(_losses), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Fault.RequestLost)]
    [InlineData(Fault.ReplyLost)]
    public async Task A_pop_whose_caller_has_gone_leaves_the_queue_as_it_was(Fault fault)
    {
        await Actual.PushManyAsync([1, 2]);
        Caller caller = new();
        Task pop = await StartAsync(fault, () => PopFor(caller));
        caller.Interest = Interest.Gone;
        await Assert.ThrowsAsync<GridIndeterminateException>(() => pop);
        _fault = Fault.None;
        await Until.TrueAsync("the pop is resolved", () => _answeredLookups > 0);
        await ExpectAsync(1, 2);
    }

    [Fact]
    public async Task An_idle_worker_with_a_timeout_sends_no_pop_into_an_outage()
    {
        // The wait of another worker keeps the key watched, as the previous wait of a loop does.
        _answeredReads = 0;
        _ = Queue.WaitAndPopAsync(Timeout.InfiniteTimeSpan, ListEnd.Last, LongTimeout).AsTask();
        await Until.AnswersAsync("a new wait starts with a read", async () =>
        {
            Task wait = Queue.WaitAndPopAsync(Hour, options: LongTimeout).AsTask();
            _waitTime.Advance(Hour);
            await wait;
            return _answeredReads > 0;
        });
        _fault = Fault.RequestLost;
        Task<GridValue<int>> pop = Queue.WaitAndPopAsync(Hour).AsTask();
        await Until.TrueAsync("a request is lost", () => _failedReads + _failedWrites > 0);
        _waitTime.Advance(Hour);
        Assert.False((await pop).Found);
    }

    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        RequestHeader header = RequestHeader.Read(request.Span, out int count);
        new OperationReader(request.Span, count).TryRead(out Operation first);
        (bool isLookup, bool isWrite) = (first.Flags.HasFlag(OperationFlags.OnlyLookUp), first.Kind == OperationKind.WriteCommand);
        bool sparesReads = _fault == Fault.Unconfirmed || (_startsWithWrite && _failedWrites == 0);
        Fault fault = first.Kind == OperationKind.Changes || (sparesReads && !isWrite) ? Fault.None : _fault;
        if (isLookup && first.Value.IndexOf("LPUSH"u8) >= 0)
            _isPushLookedUp = true;
        if (fault == Fault.WriteLost)
            fault = isWrite && !isLookup ? Fault.RequestLost : Fault.None;
        if (_writesWithoutMemory > 0 && isWrite && !isLookup)
        {
            _writesWithoutMemory--;
            PooledBuffer full = PooledBuffer.Rent(ReplyHeader.Length + OperationResult.OverheadMax);
            new ReplyHeader(BatchStatus.Ok, header.Epoch, 0, count).Write(full);
            new OperationResult { Status = OperationStatus.Overloaded }.Write(full);
            return new(full.HandOver());
        }

        ValueTask<PooledBuffer> reply =
            fault is Fault.NoPrimary or Fault.Congested or Fault.RequestLost ? default : _shard.ExecuteAsync(shard, request);
        if (fault == Fault.None)
        {
            if (isLookup || first.Kind == OperationKind.ReadCommand)
                Interlocked.Increment(ref isLookup ? ref _answeredLookups : ref _answeredReads);
            return reply;
        }

        Interlocked.Increment(ref isLookup ? ref _failedLookups : ref isWrite ? ref _failedWrites : ref _failedReads);
        return fault switch
        {
            Fault.NoPrimary => Refuse(BatchStatus.NotPrimary),
            Fault.Congested => Refuse(BatchStatus.Overloaded),
            Fault.Unconfirmed => Refuse(BatchStatus.Indeterminate),
            _ => ValueTask.FromException<PooledBuffer>(new IOException("The connection was lost.")),
        };

        static ValueTask<PooledBuffer> Refuse(BatchStatus status) => new(ReplyHeader.Refusal(status, 0, "outage").HandOver());
    }

    private GridClient Connect(IShardTransport transport, TimeSpan timeout)
    {
        GridClientOptions options = new() { Timeout = timeout, RetryDelayMax = TimeSpan.FromMilliseconds(20) };
        OperationDispatcher dispatcher = new(options, new ShardRouter(transport), _shard, TimeProvider.System, new ThreadPoolWorkQueue(), new Random())
        {
            WaitTime = _waitTime,
            OnElementsLost = (_, reason) => _losses.Enqueue(reason),
        };
        return new GridClient(dispatcher, new OrleansGridSerializer(static () => throw new NotSupportedException()));
    }

    /// <summary>Starts a call, and returns once its write has met the fault.</summary>
    private async Task<Task<T>> StartAsync<T>(Fault fault, Func<ValueTask<T>> call)
    {
        _startsWithWrite = true;
        _fault = fault;
        Task<T> task = call().AsTask();
        await Until.TrueAsync("the write has failed", () => _failedWrites > 0);
        return task;
    }

    private ValueTask<bool> PopFor(Caller caller)
    {
        using CommandBuilder command = CommandBuilder.Start("LPOP"u8).Add(Queue.Key.Span);
        Operation pop = new() { Kind = OperationKind.WriteCommand, Value = command.Written };
        return ClusterChannel.Of(_worker.GetKeyspace("k")).Calls
            .Command(Queue.Key.Span, pop, static (_, in _) => true, null, LongTimeout, default, recipient: caller);
    }

    private Task ExpectAsync(params int[] elements) => Until.AnswersAsync(
        $"the queue holds {string.Join(", ", elements)}", async () => (await Actual.RangeAsync()).SequenceEqual(elements));

    private sealed class Caller : IRecipient
    {
        public Interest Interest { get; set; }
    }
}
