using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using CsCheck;
using Grid.Transport;
using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests the reading side of a connection, with and without a <see cref="SocketLoop"/>, and its buffer.</summary>
public sealed class SocketReaderTests : IAsyncLifetime
{
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(1));
    private readonly SocketLoops _loops = new(Lanes.One, static fault => Assert.Fail(fault.Message));
    private readonly Socket _peer = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private SocketConnection? _connection;

    public ValueTask InitializeAsync() => default;

    public async ValueTask DisposeAsync()
    {
        if (_connection is not null)
            await _connection.DisposeAsync();
        _peer.Dispose();
        _loops.Dispose();
        _deadline.Dispose();
    }

    [Fact]
    public void The_buffer_holds_exactly_the_bytes_that_were_received_and_not_consumed() =>
        Gen.Select(Gen.OneOf(Gen.Int[0, 100], Gen.Int[0, 70_000]), Gen.Int[0, 4], Gen.Bool, Gen.Bool).Array[1, 40].Sample(
            steps =>
            {
                ReceiveBuffer buffer = new();
                List<byte> expected = [];
                Random random = new(steps.Length);
                foreach ((int size, int quarters, bool examinesAll, bool frees) in steps)
                {
                    Span<byte> space = buffer.GetSpace().Span;
                    Span<byte> received = space[..Math.Min(size, space.Length)];
                    random.NextBytes(received);
                    expected.AddRange(received);
                    buffer.Commit(received.Length);
                    ReadOnlySequence<byte> bytes = buffer.Bytes;
                    Assert.True(bytes.ToArray().AsSpan().SequenceEqual([.. expected]));

                    int consumed = expected.Count * quarters / 4;
                    buffer.Advance(bytes.GetPosition(consumed), examinesAll ? bytes.End : bytes.GetPosition(consumed));
                    expected.RemoveRange(0, consumed);
                    Assert.Equal(!examinesAll && expected.Count > 0, buffer.HasUnexamined);
                    if (frees)
                        buffer.FreeIfEmpty();
                }
            },
            iter: 200);

    [Fact]
    public void A_large_message_is_received_in_few_segments()
    {
        byte[] message = new byte[10 << 20];
        new Random(1).NextBytes(message);
        ReceiveBuffer buffer = new();
        int segments = 0;
        for (int received = 0; received < message.Length; segments++)
        {
            Span<byte> space = buffer.GetSpace().Span;
            int count = Math.Min(space.Length, message.Length - received);
            message.AsSpan(received, count).CopyTo(space);
            buffer.Commit(count);
            received += count;
        }

        Assert.True(buffer.Bytes.ToArray().AsSpan().SequenceEqual(message));
        Assert.InRange(segments, 1, 20);
        buffer.Clear();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_read_waits_for_more_only_after_all_bytes_were_examined(bool hasLoop)
    {
        PipeReader input = await ConnectAsync(hasLoop);
        await SendAsync(1);
        input.AdvanceTo((await input.ReadAsync(_deadline.Token)).Buffer.Start);
        Assert.True(input.TryRead(out ReadResult again));
        input.AdvanceTo(again.Buffer.Start, again.Buffer.End);
        Assert.False(input.TryRead(out _));

        Task<ReadResult> reading = input.ReadAsync(_deadline.Token).AsTask();
        Assert.False(reading.IsCompleted);
        await SendAsync(2);
        Assert.Equal([1, 2], (await reading).Buffer.ToArray());
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Bytes_that_arrive_after_a_canceled_read_reach_the_next_one(bool hasLoop, bool byToken)
    {
        PipeReader input = await ConnectAsync(hasLoop);
        using CancellationTokenSource cancel = CancellationTokenSource.CreateLinkedTokenSource(_deadline.Token);
        Task<ReadResult> reading = input.ReadAsync(cancel.Token).AsTask();
        if (byToken)
        {
            await cancel.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading);
        }
        else
        {
            input.CancelPendingRead();
            ReadResult canceled = await reading;
            Assert.True(canceled.IsCanceled);
            input.AdvanceTo(canceled.Buffer.End);
        }

        await SendAsync(7);
        ReadResult read = await input.ReadAsync(_deadline.Token);
        Assert.False(read.IsCanceled);
        Assert.Equal([7], read.Buffer.ToArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_reset_by_the_peer_ends_the_stream_and_closes_the_connection(bool hasLoop)
    {
        PipeReader input = await ConnectAsync(hasLoop);
        Task<ReadResult> reading = input.ReadAsync(_deadline.Token).AsTask();
        _peer.Close(timeout: 0);
        Assert.True((await reading).IsCompleted);
        Assert.True(_connection!.ConnectionClosed.IsCancellationRequested);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Completing_the_reader_ends_the_pending_read_and_forbids_others(bool hasLoop)
    {
        PipeReader input = await ConnectAsync(hasLoop);
        Task<ReadResult> reading = input.ReadAsync(_deadline.Token).AsTask();
        await input.CompleteAsync();
        Assert.True((await reading).IsCompleted);
        await Assert.ThrowsAsync<InvalidOperationException>(() => input.ReadAsync(_deadline.Token).AsTask());
    }

    private async Task<PipeReader> ConnectAsync(bool hasLoop)
    {
        await using SocketListener listener = AcceptGuardTests.Listen(hasLoop ? _loops : null);
        await _peer.ConnectAsync(listener.EndPoint, _deadline.Token);
        _connection = Assert.IsType<SocketConnection>(await listener.AcceptAsync(_deadline.Token));
        return _connection.Transport.Input;
    }

    private async Task SendAsync(byte value) => await _peer.SendAsync(new[] { value }, _deadline.Token);
}
