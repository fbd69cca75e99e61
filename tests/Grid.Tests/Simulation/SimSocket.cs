using System.IO.Pipelines;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Tests.Simulation;

/// <summary>
/// A TCP connection on the simulated network, which delays and splits the bytes. It may be reset, stall or fall silent at any byte, and the
/// silo that serves it may announce that it is stopping.
/// </summary>
internal sealed class SimSocket
{
    /// <summary>The reader runs inside each write, so that it needs no thread.</summary>
    public static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline,
        writerScheduler: PipeScheduler.Inline,
        pauseWriterThreshold: 0,
        useSynchronizationContext: false);

    private readonly World _world;
    private readonly SimSilo? _client;
    private readonly SimSilo _server;
    private readonly Wire _requests;
    private readonly Wire _replies;
    private ServedConnection? _served;

    /// <param name="client">The silo that opens the connection, or null for an external client.</param>
    /// <param name="server">The silo that accepts it.</param>
    public SimSocket(SimSilo? client, SimSilo server)
    {
        _world = server.World;
        _client = client;
        _server = server;
        _requests = new Wire(this, client, server);
        _replies = new Wire(this, server, client);
    }

    public IDuplexPipe ClientEnd => new DuplexPipe(_replies.Output, _requests);

    public IDuplexPipe ServerEnd => new DuplexPipe(_requests.Output, _replies);

    /// <summary>Whether the server notices a reset too. Each end notices it at another time, and receives bytes until then.</summary>
    public bool ResetsServer { get; init; }

    /// <summary>Called with the receiver before it reads each piece.</summary>
    public Action<SimSilo?>? OnRead { get; init; }

    /// <summary>Starts an end that serves requests. The first one must be the server's.</summary>
    public void Serve(ServedConnection end)
    {
        _served ??= end;
        _ = RunAsync(end);
    }

    public void ResetSoon()
    {
        _world.After(_world.CallDelayUs(null), _client, _replies.Reset);
        if (ResetsServer)
            _world.After(_world.Random.Below(30_000), _server, _requests.Reset);
    }

    private async Task RunAsync(ServedConnection end)
    {
        try
        {
            await end.RunAsync().ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            _world.Fail($"A served connection failed: {fault}");
        }
    }

    private void InjectFault(Wire wire)
    {
        if (!_world.Happens(_world.Plan.CallLost / 2))
            return;
        _world.Count("ConnectionFault");
        switch (_world.Random.Below(8))
        {
            case < 4:
                ResetSoon();
                break;
            case 4:
                wire.IsCut = true;
                break;
            case 5:
                _world.After(0, null, _served!.Leave);
                break;
            default:
                wire.Stall(_world.Random.Below(1_000_000));
                break;
        }
    }

    /// <summary>One direction of the connection. Bytes arrive in order, and may still arrive after the client has closed it.</summary>
    private sealed class Wire(SimSocket socket, SimSilo? from, SimSilo? to) : PipeWriter
    {
        private readonly World _world = socket._world;
        private readonly System.IO.Pipelines.Pipe _arrived = new(Inline);
        private readonly Queue<byte[]> _inFlight = new();
        private long _lastArrivalUs;
        private bool _isReset;

        public PipeReader Output => _arrived.Reader;

        /// <summary>Gets or sets whether the bytes written from now on are lost.</summary>
        public bool IsCut { get; set; }

        public void Stall(long us) => _lastArrivalUs = Math.Max(_lastArrivalUs, _world.NowUs + us);

        public void Reset()
        {
            _isReset = true;
            _arrived.Writer.Complete();
        }

        public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default)
        {
            IsCut |= !_world.Reaches(from, to);
            if (to is { Up: false } && _world.Random.Chance(0.5))
                socket.ResetSoon();
            while (!source.IsEmpty)
            {
                int length = _world.Random.Chance(0.1) ? _world.Random.Between(1, source.Length) : source.Length;
                byte[] piece = source[..length].ToArray();
                source = source[piece.Length..];
                socket.InjectFault(this);
                Stall(_world.CallDelayUs(to));
                if (IsCut)
                    continue;
                _inFlight.Enqueue(piece);
                _world.After(_lastArrivalUs - _world.NowUs, to, DeliverNext);
            }

            return default;
        }

        public override void Advance(int bytes) => throw new NotSupportedException();

        public override Memory<byte> GetMemory(int sizeHint = 0) => throw new NotSupportedException();

        public override Span<byte> GetSpan(int sizeHint = 0) => throw new NotSupportedException();

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) =>
            throw new NotSupportedException();

        public override void CancelPendingFlush() => throw new NotSupportedException();

        public override void Complete(Exception? exception = null) => throw new NotSupportedException();

        /// <summary>Delivers the oldest piece, because overlapping pauses of a silo can reorder its events.</summary>
        private void DeliverNext()
        {
            byte[] piece = _inFlight.Dequeue();
            if (_isReset)
                return;
            socket.OnRead?.Invoke(to);
            _ = _arrived.Writer.WriteAsync(piece).AsTask();
        }
    }
}
