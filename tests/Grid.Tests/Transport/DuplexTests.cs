using Grid.Formats.Buffers;
using Grid.Tests.Client;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>A connection on which both ends send requests, in memory and on virtual time.</summary>
public sealed class DuplexTests
{
    private readonly VirtualTime _time = new();
    private readonly StepQueue _work = new();
    private readonly Peer _opener;
    private readonly Peer _acceptor;

    public DuplexTests()
    {
        (DuplexPipe near, DuplexPipe far) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        _opener = new Peer(near, _work, _time);
        _acceptor = new Peer(far, _work, _time);
        _opener.Requests = _opener.MakeDuplex(_time, isOpener: true);
        _opener.Running = _opener.RunAsync();
        _acceptor.Running = _acceptor.RunAsync();
        _work.RunAll();
    }

    [Fact]
    public void A_reply_and_the_request_that_it_causes_share_one_write()
    {
        Task<PooledBuffer>? back = null;
        _acceptor.OnRequest = id =>
        {
            _acceptor.Answer(id, [1]);
            FlushScope.TryDefer(new Producer(() => back = _acceptor.Send()));
        };
        int reads = _opener.Reads;

        Task<PooledBuffer> there = _opener.Send();
        _work.RunAll();
        Assert.True(there.IsCompletedSuccessfully);
        Assert.Equal(reads + 1, _opener.Reads);

        // Both directions have used the same request ID.
        _opener.Answer(Assert.Single(_opener.Received), [2]);
        _work.RunAll();
        Assert.True(back!.IsCompletedSuccessfully);
    }

    /// <summary>If both ends stopped reading while their output is full, neither output would ever drain.</summary>
    [Fact]
    public void An_end_with_unwritten_replies_keeps_reading()
    {
        byte[] large = new byte[2 * ServedConnection.MaxWaitingBytes];
        List<int> readsBefore = [];
        _acceptor.OnRequest = id =>
        {
            readsBefore.Add(_acceptor.Reads);
            _acceptor.Answer(id, large);
        };

        ReplyTask first = new();
        ReplyTask second = new();
        Assert.True(_opener.Requests!.TrySend(0, Frame.Copy([1]), first, inline: false));
        Assert.True(_opener.Requests.TrySend(0, Frame.Copy([2]), second, inline: false));
        _work.RunAll();
        Assert.True(first.Task.IsCompletedSuccessfully && second.Task.IsCompletedSuccessfully);
        Assert.Single(readsBefore.Distinct());
    }

    [Fact]
    public void The_end_of_the_input_fails_the_requests_in_flight()
    {
        Task<PooledBuffer> lost = _acceptor.Send();
        _opener.Pipe.Output.Complete();
        _work.RunAll();
        Assert.IsType<IOException>(lost.Exception?.InnerException);
        Assert.True(_acceptor.Requests!.IsClosed);
    }

    [Fact]
    public void Closing_the_requests_also_stops_serving()
    {
        _opener.Requests!.Close(new IOException("a test"));
        Assert.True(_opener.Running!.IsCompletedSuccessfully);
    }

    private sealed class Peer(DuplexPipe pipe, IWorkQueue work, TimeProvider time) : ServedConnection(pipe, work, static _ => { })
    {
        public DuplexPipe Pipe { get; } = pipe;

        public RequestConnection? Requests { get; set; }

        public Task? Running { get; set; }

        public Action<int>? OnRequest { get; set; }

        public List<int> Received { get; } = [];

        public int Reads { get; private set; }

        public void Answer(int id, byte[] reply) => Reply(id, reply.AsSpan());

        public Task<PooledBuffer> Send()
        {
            ReplyTask reply = new();
            Assert.True(Requests!.TrySend(FrameKind.Replicate, default(OneByte), reply));
            return reply.Task;
        }

        protected override void Handle(in Frame request)
        {
            if (request.Kind == FrameKind.Duplex)
            {
                Requests = MakeDuplex(time, isOpener: false);
                return;
            }

            Received.Add(request.Id);
            OnRequest?.Invoke(request.Id);
        }

        protected override void EndRead() => Reads++;
    }

    private sealed class Producer(Action flush) : IFlushable
    {
        public bool FeedsOthers => true;

        public void Flush() => flush();
    }

    private readonly struct OneByte : IFramePayload
    {
        public int MaxBytes => 1;

        public void WriteTo(PooledBuffer output) => output.Write([7]);
    }
}
