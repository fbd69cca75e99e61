using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using Grid.Transport;
using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests connections that a <see cref="SocketLoop"/> reads, on loopback sockets.</summary>
public sealed class SocketLoopTests : IAsyncLifetime
{
    private readonly Channel<Exception> _faults = Channel.CreateUnbounded<Exception>();
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(1));
    private readonly List<SocketConnection> _connections = [];
    private readonly SocketLoops _loops;
    private readonly SocketListener _listener;

    public SocketLoopTests()
    {
        _loops = new SocketLoops(new Lanes(4), fault => _faults.Writer.TryWrite(fault)) { MaxSpin = SpinPace.ShortSpin };
        _listener = AcceptGuardTests.Listen(_loops);
    }

    public ValueTask InitializeAsync()
    {
        Assert.SkipUnless(Epoll.IsSupported, "Socket loops exist only on Linux.");
        return default;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (SocketConnection connection in _connections)
            await connection.DisposeAsync();
        await _listener.DisposeAsync();
        _loops.Dispose();
        _deadline.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_reader_runs_on_the_loop_only_after_it_has_asked_to(bool isInline)
    {
        (SocketConnection served, SocketConnection peer) = await ConnectAsync(isInline);

        // A read can also complete before its reader waits, and then continues on the pool.
        int onLoop = 0;
        for (int i = 0; isInline ? onLoop == 0 : i < 20; i++)
        {
            Task<bool> reading = ReadAsync(served, static () => SocketLoop.IsCurrentThread);
            await SendAsync(peer, [1]);
            onLoop += await reading ? 1 : 0;
        }

        Assert.Equal(isInline, onLoop > 0);
    }

    [Fact]
    public async Task Posted_work_runs_on_the_loop_even_after_other_work_has_failed()
    {
        Assert.False(_loops.TryPost(0, static () => { }));
        await ConnectAsync();
        TaskCompletionSource<bool> isOnLoop = new(TaskCreationOptions.RunContinuationsAsynchronously);

        Assert.True(_loops.TryPost(0, static () => throw new InvalidOperationException("posted")));
        Assert.True(_loops.TryPost(0, () => isOnLoop.SetResult(SocketLoop.IsCurrentThread)));

        Assert.True(await isOnLoop.Task.WaitAsync(_deadline.Token));
        Assert.Equal("posted", (await _faults.Reader.ReadAsync(_deadline.Token)).Message);
    }

    [Fact]
    public async Task Work_that_was_posted_before_the_loop_stopped_still_runs()
    {
        await ConnectAsync();
        TaskCompletionSource ran = new(TaskCreationOptions.RunContinuationsAsynchronously);

        _loops.TryPost(0, () =>
        {
            _loops.TryPost(0, ran.SetResult);
            _loops.Dispose();
        });

        await ran.Task.WaitAsync(_deadline.Token);
        Assert.False(_loops.TryPost(0, static () => { }));
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 2)]
    [InlineData(7, 3)]
    public async Task A_socket_is_read_on_the_thread_of_its_lane(int namedLane, int ownLane)
    {
        (SocketConnection served, SocketConnection peer) = await ConnectAsync();
        served.MoveToLane(namedLane);
        int[] threads = await Task.WhenAll(Enumerable.Range(0, 4).Select(FindThreadAsync));

        Task<bool> isOnLane = ReadAsync(served, () => Environment.CurrentManagedThreadId == threads[ownLane]);
        await SendAsync(peer, [1]);

        Assert.Distinct(threads);
        Assert.True(await isOnLane);

        Task<int> FindThreadAsync(int lane)
        {
            TaskCompletionSource<int> thread = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _loops.TryPost(lane, () => thread.SetResult(Environment.CurrentManagedThreadId));
            return thread.Task.WaitAsync(_deadline.Token);
        }
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 1)]
    [InlineData(4, 2)]
    [InlineData(12, 4)]
    [InlineData(128, 8)]
    public void The_default_number_of_lanes_follows_the_CPUs(int cpus, int lanes) => Assert.Equal(lanes, Lanes.ForCpus(cpus).Count);

    [Theory]
    [InlineData(1)]
    [InlineData(32 * 1024)]
    [InlineData(8 * 1024 * 1024)]
    public async Task All_bytes_and_the_end_of_the_stream_arrive(int length)
    {
        (SocketConnection served, SocketConnection peer) = await ConnectAsync();
        byte[] sent = new byte[length];
        new Random(length).NextBytes(sent);
        using MemoryStream received = new();

        // The end of a short stream arrives before the first read, so it has no event of its own.
        Task sending = SendAndCloseAsync();
        if (length == 1)
            await sending;
        await served.Transport.Input.CopyToAsync(received, _deadline.Token);
        await sending;
        Assert.True(sent.AsSpan().SequenceEqual(received.ToArray()));

        async Task SendAndCloseAsync()
        {
            await SendAsync(peer, sent);
            peer.Abort();
        }
    }

    [Fact]
    public async Task No_bytes_are_lost_while_sockets_move_between_loops()
    {
        byte[] sent = new byte[2000];
        new Random(1).NextBytes(sent);
        (SocketConnection Served, SocketConnection Peer)[] pairs = [await ConnectAsync(), await ConnectAsync(), await ConnectAsync()];

        // Each byte waits for the previous one, so no later event can make up for a lost one.
        Task echoes = Task.WhenAll(pairs.Select(pair => Task.Run(() => SendOneByOneAsync(pair.Served, pair.Peer))));
        for (int moves = 0; !echoes.IsCompleted; moves++)
        {
            pairs[moves % pairs.Length].Served.MoveToLane(moves);
            await Task.Yield();
        }

        await echoes;

        async Task SendOneByOneAsync(SocketConnection served, SocketConnection peer)
        {
            foreach (byte next in sent)
            {
                ValueTask<ReadResult> reading = served.Transport.Input.ReadAsync(_deadline.Token);
                await SendAsync(peer, [next]);
                ReadResult read = await reading;
                Assert.Equal([next], read.Buffer.ToArray());
                served.Transport.Input.AdvanceTo(read.Buffer.End);
            }
        }
    }

    [Fact]
    public async Task A_canceled_read_loses_no_bytes()
    {
        (SocketConnection served, SocketConnection peer) = await ConnectAsync();
        PipeReader input = served.Transport.Input;
        Task<ReadResult> reading = input.ReadAsync(_deadline.Token).AsTask();
        input.CancelPendingRead();
        Assert.True((await reading).IsCanceled);

        await SendAsync(peer, [7]);
        Assert.Equal([7], (await input.ReadAsync(_deadline.Token)).Buffer.ToArray());
    }

    [Fact]
    public async Task Aborting_ends_the_pending_read()
    {
        (SocketConnection served, _) = await ConnectAsync();
        Task<ReadResult> reading = served.Transport.Input.ReadAsync(_deadline.Token).AsTask();
        served.Abort();
        Assert.True((await reading).IsCompleted);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_pending_read_continues_without_the_loop(bool isLoopDisposed)
    {
        (SocketConnection served, SocketConnection peer) = await ConnectAsync();
        Task<bool> reading = ReadAsync(served, static () => SocketLoop.IsCurrentThread);
        if (isLoopDisposed)
            _loops.Dispose();
        else
            served.LeaveLoop();
        await SendAsync(peer, [1]);
        Assert.False(await reading && !isLoopDisposed);

        reading = ReadAsync(served, static () => true);
        await SendAsync(peer, [2]);
        await reading;
    }

    [Fact]
    public async Task Sockets_that_are_readable_together_share_a_flush_and_a_failed_flush_does_not_end_the_loop()
    {
        (SocketConnection blocker, SocketConnection toBlocker) = await ConnectAsync();
        (SocketConnection first, SocketConnection toFirst) = await ConnectAsync();
        (SocketConnection second, SocketConnection toSecond) = await ConnectAsync();
        InvalidOperationException internalError = new();
        int reads = 0;
        TaskCompletionSource<int> flushed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Output failing = new(() => throw internalError), shared = new(() => flushed.SetResult(reads));

        // The bytes are sent from the loop's thread, so it finds both sockets readable. Repeat if the blocker ran on the pool.
        Task<bool>[] readers = [];
        for (bool isShared = false; !isShared;)
        {
            reads = 0;
            Task<bool> blocking = ReadAsync(blocker, () =>
            {
                readers = [ReadAsync(first, Defer), ReadAsync(second, Defer)];
                _ = SendAsync(toFirst, [1]);
                _ = SendAsync(toSecond, [1]);
                return true;
            });
            await SendAsync(toBlocker, [1]);
            await blocking;
            isShared = (await Task.WhenAll(readers)).Contains(true);
        }

        Assert.Equal(2, await flushed.Task.WaitAsync(_deadline.Token));
        Assert.Same(internalError, await _faults.Reader.ReadAsync(_deadline.Token));

        bool Defer() => FlushScope.IsActive && ++reads == 2 && FlushScope.TryDefer(failing) && FlushScope.TryDefer(shared);
    }

    [Fact]
    public async Task Connecting_reports_cancellation()
    {
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            SocketConnection.ConnectAsync((IPEndPoint)_listener.EndPoint, SocketSettings.Default, _loops, new CancellationToken(canceled: true)));
    }

    private async Task<(SocketConnection Served, SocketConnection Peer)> ConnectAsync(bool isInline = true)
    {
        SocketConnection peer = await SocketConnection.ConnectAsync((IPEndPoint)_listener.EndPoint, SocketSettings.Default, _loops, _deadline.Token);
        SocketConnection served = Assert.IsType<SocketConnection>(await _listener.AcceptAsync(_deadline.Token));
        _connections.AddRange([peer, served]);
        served.MoveToLane(0);
        if (isInline)
            served.ReadInline();
        return (served, peer);
    }

    private async Task SendAsync(SocketConnection connection, byte[] bytes) =>
        await connection.Transport.Output.WriteAsync(bytes, _deadline.Token).ConfigureAwait(false);

    /// <summary>Consumes the next bytes and calls <paramref name="onRead"/> on the thread that read them. Completes on another thread.</summary>
    private async Task<bool> ReadAsync(SocketConnection connection, Func<bool> onRead)
    {
        ReadResult read = await connection.Transport.Input.ReadAsync(_deadline.Token).ConfigureAwait(false);
        Assert.False(read.Buffer.IsEmpty);
        connection.Transport.Input.AdvanceTo(read.Buffer.End);
        return await Task.FromResult(onRead()).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
    }

    private sealed class Output(Action flush) : IFlushable
    {
        public void Flush() => flush();
    }
}
