using System.IO.Pipelines;
using Grid.Formats.Buffers;
using Grid.Tests.Client;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Both ends of a connection, in memory and on virtual time.</summary>
public sealed class ConnectionTests
{
    private readonly VirtualTime _time = new();
    private readonly StepQueue _work = new();
    private readonly List<int> _received = [];
    private readonly DuplexPipe _siloEnd;
    private readonly ScriptedSilo _silo;
    private readonly RequestConnection _connection;
    private ScriptedSilo.Handler? _handler;

    public ConnectionTests()
    {
        (DuplexPipe clientEnd, _siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        _silo = new ScriptedSilo(_siloEnd, _work, (silo, id, request) =>
        {
            _received.Add(id);
            _handler?.Invoke(silo, id, request);
        });
        _connection = new RequestConnection(clientEnd, _work, _time);
        _connection.Start();
    }

    [Fact]
    public void Requests_that_are_sent_together_share_one_write_in_each_direction()
    {
        _ = _silo.RunAsync();
        _handler = static (silo, id, request) => silo.Answer(id, Frame.Copy(request));
        Task<PooledBuffer>[] replies = [.. Enumerable.Range(0, 100).Select(i => Send([(byte)i]))];
        _work.RunAll();
        Assert.Equal(Enumerable.Range(0, 100), replies.Select(static reply => (int)ResultOf(reply)[0]));
        Assert.Equal((1, 1), (_silo.Reads, _work.Queued));
    }

    [Fact]
    public void A_late_reply_does_not_delay_other_requests()
    {
        _ = _silo.RunAsync();
        Task<PooledBuffer> first = Send([1]), second = Send([2]), third = Send([3]);
        _work.RunAll();
        _silo.Answer(_received[1], Frame.Copy(new byte[300_000]));
        _silo.Refuse(_received[2], "not here");
        _work.RunAll();
        Assert.False(first.IsCompleted);
        Assert.Equal(300_000, ResultOf(second).Length);
        Assert.Equal("not here", Assert.IsType<RequestLostException>(third.Exception?.InnerException).Message);

        _silo.Answer(_received[0], Frame.Copy([9]));
        _work.RunAll();
        Assert.Equal([9], ResultOf(first));
    }

    [Fact]
    public void Replies_do_not_wait_for_the_thread_pool_to_write_a_late_one()
    {
        _ = _silo.RunAsync();
        Task<PooledBuffer> late = Send([1]);
        _work.RunAll();
        _silo.Answer(_received[0], Frame.Copy([1]));
        Assert.False(late.IsCompleted);

        _handler = static (silo, id, request) => silo.Answer(id, Frame.Copy(request));
        ReplyTask prompt = new();
        Assert.True(_connection.TrySend(0, Frame.Copy([2]), prompt, inline: true));
        Assert.True(late.IsCompletedSuccessfully && prompt.Task.IsCompletedSuccessfully);

        // The queued write finds nothing left, and the connection still works.
        _work.RunAll();
        Task<PooledBuffer> next = Send([3]);
        _work.RunAll();
        Assert.Equal([3], ResultOf(next));
    }

    [Fact]
    public void The_connection_reads_on_while_application_code_blocks()
    {
        _ = _silo.RunAsync();
        Task<PooledBuffer>? other = null;
        bool isAnswered = false;
        Assert.True(_connection.TrySend(0, Frame.Copy([1]), new Resuming(() =>
        {
            _silo.Answer(_received[1], Frame.Copy([2]));
            _work.RunAll();
            isAnswered = other!.IsCompletedSuccessfully;
        }), inline: true));
        other = Send([2]);
        _work.RunAll();

        // Written past the silo's writer, which would still be inside its own write while the application code runs.
        byte[] reply = new byte[Frame.HeaderBytes];
        Frame.WriteHeader(reply, FrameKind.Reply, _received[0], 0);
        _ = _siloEnd.Output.WriteAsync(reply, TestContext.Current.CancellationToken).AsTask();
        Assert.True(isAnswered);
    }

    [Fact]
    public void Closing_fails_the_requests_in_flight()
    {
        Task<PooledBuffer>[] replies = [.. Enumerable.Range(0, 10).Select(_ => Send([1]))];
        _work.RunAll();
        _siloEnd.Output.Complete();
        _work.RunAll();
        Assert.All(replies, static reply => Assert.IsType<IOException>(reply.Exception?.InnerException));
        Assert.True(_connection.Ended.IsCompleted);
        Assert.False(_connection.TrySend(0, Frame.Copy([1]), new ReplyTask(), inline: false));
    }

    [Fact]
    public void A_stopping_silo_gets_no_new_requests_and_still_replies()
    {
        _ = _silo.RunAsync();
        Task<PooledBuffer> reply = Send([1]);
        _silo.Leave();
        _work.RunAll();
        Assert.False(_connection.IsOpen || _connection.IsClosed);
        Assert.False(_connection.TrySend(0, Frame.Copy([1]), new ReplyTask(), inline: false));
        _silo.Answer(_received[0], Frame.Copy([7]));
        _work.RunAll();
        Assert.Equal([7], ResultOf(reply));
    }

    [Fact]
    public void A_slow_request_keeps_the_connection_open_while_the_silo_answers_pings()
    {
        _ = _silo.RunAsync();
        Task<PooledBuffer> reply = Send([1]);
        Advance(checks: 50);
        Assert.True(_connection.IsOpen);
        Assert.False(reply.IsCompleted);
    }

    [Fact]
    public void A_silent_silo_is_disconnected_only_if_requests_are_waiting()
    {
        Advance(checks: 50);
        Assert.Null(_time.NextMs);
        Task<PooledBuffer> reply = Send([1]);
        Advance(RequestTable.MaxSilentChecks - 1);
        Assert.True(_connection.IsOpen);
        Advance(checks: 1);
        Assert.True(_connection.IsClosed);
        Assert.IsType<RequestLostException>(reply.Exception?.InnerException);
    }

    [Fact]
    public void Requests_above_the_limits_are_not_sent()
    {
        Assert.False(_connection.TrySend(FrameKind.Query, Frame.Copy(new byte[Frame.MaxRequestBytes + 1]), new ReplyTask(), inline: false));
        for (int i = 0; i < RequestTable.MaxRequests; i++)
            _ = Send([1]);
        Assert.False(_connection.TrySend(0, Frame.Copy([1]), new ReplyTask(), inline: false));
    }

    [Fact]
    public void A_client_that_does_not_read_stops_the_execution_of_its_requests()
    {
        Pipe requests = new(ScriptedSilo.Inline);
        Pipe replies = new(new PipeOptions(writerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));
        int executed = 0;
        ScriptedSilo silo = new(new DuplexPipe(requests.Reader, replies.Writer), _work, (silo, id, _) =>
        {
            executed++;
            silo.Answer(id, Frame.Copy(new byte[ServedConnection.MaxWaitingBytes / 4]));
        });
        _ = silo.RunAsync();
        _ = requests.Writer.WriteAsync(FrameTests.Encode([.. Enumerable.Repeat<byte[]>([1], 20)]), TestContext.Current.CancellationToken).AsTask();
        _work.RunAll();
        Assert.Equal(4, executed);

        while (replies.Reader.TryRead(out ReadResult read))
        {
            replies.Reader.AdvanceTo(read.Buffer.End);
            _work.RunAll();
        }

        Assert.Equal(20, executed);
    }

    private static byte[] ResultOf(Task<PooledBuffer> reply)
    {
        Assert.True(reply.IsCompletedSuccessfully);
        return reply.Result.Span.ToArray();
    }

    private Task<PooledBuffer> Send(ReadOnlySpan<byte> request)
    {
        ReplyTask reply = new();
        Assert.True(_connection.TrySend(0, Frame.Copy(request), reply, inline: false));
        return reply.Task;
    }

    private void Advance(int checks)
    {
        for (int i = 0; i < checks; i++)
        {
            _work.RunAll();
            _time.AdvanceTo(_time.NowMs + (long)RequestTable.CheckInterval.TotalMilliseconds);
        }

        _work.RunAll();
    }

    private sealed class Resuming(Action code) : IReplyReceiver, IContinuations
    {
        public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations) => continuations = this;

        public void OnFault(Exception fault, bool wasSent) => Assert.Fail($"{fault}");

        public void Start() => code();

        public void StartElsewhere() => Assert.Fail("Nothing else was waiting to be read.");
    }
}
