using System.IO.Pipelines;
using Grid.Node.Requests;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.AspNetCore.Connections;

namespace Grid.Tests.Simulation;

/// <summary>
/// The real ends of a direct connection on a simulated network, which delays and splits the bytes. The connection may be reset, stall or
/// fall silent at any byte, and the silo may announce that it is stopping.
/// </summary>
internal sealed class SimConnection
{
    /// <summary>The reader runs inside each write, so that it needs no thread.</summary>
    private static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, useSynchronizationContext: false);

    private readonly World _world;
    private readonly SimSilo? _from;
    private readonly Wire _replies;
    private readonly ServedConnection _served;

    /// <param name="world">The world.</param>
    /// <param name="from">The silo of the client, or null for an external client.</param>
    /// <param name="scheduler">The client's scheduler.</param>
    /// <param name="silo">The silo that serves the connection.</param>
    public SimConnection(World world, SimSilo? from, SimScheduler scheduler, SimSilo silo)
    {
        (_world, _from) = (world, from);
        Wire requests = new(this, from, silo);
        _replies = new Wire(this, silo, from);
        _served = new Served(new DuplexPipe(requests.Output, _replies), silo);
        _ = ServeAsync();
        Client = new RequestConnection(new DuplexPipe(_replies.Output, requests), scheduler, scheduler);
        Client.Start();
    }

    public RequestConnection Client { get; }

    private async Task ServeAsync()
    {
        try
        {
            await _served.RunAsync().ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            _world.Fail($"A served connection failed: {fault}");
        }
    }

    private void ResetSoon() => _world.After(_world.CallDelayUs(null), _from, _replies.Reset);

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
                _world.After(0, null, _served.Leave);
                break;
            default:
                wire.Stall(_world.Random.Below(1_000_000));
                break;
        }
    }

    private sealed class Served(IDuplexPipe pipe, SimSilo silo)
        : ServedBatches(new DefaultConnectionContext(silo.Name) { Transport = pipe }, silo.Scheduler, silo.Front.Batches, silo.Front.Elsewhere)
    {
        protected override void Read(in Frame request) => Reply(request.Id, silo.Front.Read(request.Payload));

        protected override void OnBatchesRead(int batches) => silo.World.Count("ConnectionRead");
    }

    /// <summary>One direction of the connection. Bytes arrive in order, and may still arrive after the client has closed it.</summary>
    private sealed class Wire(SimConnection connection, SimSilo? from, SimSilo? to) : PipeWriter
    {
        private readonly World _world = connection._world;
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
                connection.ResetSoon();
            while (!source.IsEmpty)
            {
                byte[] piece = source[..(_world.Random.Chance(0.1) ? _world.Random.Between(1, source.Length) : source.Length)].ToArray();
                source = source[piece.Length..];
                connection.InjectFault(this);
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

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) => throw new NotSupportedException();

        public override void CancelPendingFlush() => throw new NotSupportedException();

        public override void Complete(Exception? exception = null) => throw new NotSupportedException();

        /// <summary>Delivers the oldest piece, because overlapping pauses of a silo can reorder its events.</summary>
        private void DeliverNext()
        {
            byte[] piece = _inFlight.Dequeue();
            if (!_isReset)
                _ = _arrived.Writer.WriteAsync(piece).AsTask();
        }
    }
}
