using System.IO.Pipelines;
using Grid.Formats.Operations;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Tests.Client;

/// <summary>
/// The real ends of a direct connection on a simulated network, which delays and splits the bytes. The connection may be reset or fall
/// silent at any byte, and the silo may announce that it is stopping.
/// </summary>
internal sealed class SimulatedConnection
{
    private readonly SimulatedCluster _cluster;
    private readonly Wire _requests;
    private readonly Wire _replies;
    private readonly ScriptedSilo _silo;

    public SimulatedConnection(SimulatedCluster cluster, Action countBatch)
    {
        _cluster = cluster;
        (_requests, _replies) = (new Wire(this), new Wire(this));
        _silo = new ScriptedSilo(new DuplexPipe(_requests.Output, _replies), cluster, (_, id, request) =>
        {
            countBatch();
            Execute(id, request);
        })
        {
            HandleReads = (silo, id, request) => silo.Answer(id, cluster.ReadDirectly(request)),
        };
        _ = _silo.RunAsync();
        Client = new RequestConnection(new DuplexPipe(_replies.Output, _requests), cluster, cluster.Time);
        Client.Start();
    }

    public RequestConnection Client { get; }

    private void Execute(int id, ReadOnlySpan<byte> request)
    {
        if (_cluster.Random.NextDouble() < _cluster.Misfortunes.Lost / 4)
        {
            _silo.Refuse(id, "forwarded without a reply");
            return;
        }

        RequestHeader.TryReadShard(request, out int shard);
        _cluster.Arrive(shard, Frame.Copy(request), reply =>
        {
            if (_cluster.Random.Next(3) == 0)
                _cluster.After(_cluster.Random.Next(100), () => _silo.Answer(id, reply));
            else
                _silo.Answer(id, reply);
        });
    }

    private void InjectFault(Wire wire)
    {
        double fate = _cluster.Random.NextDouble() * 4;
        Misfortunes odds = _cluster.Misfortunes;
        if ((fate -= odds.ReplyLost) < 0)
            _cluster.After(_cluster.Delay(), _replies.Reset);
        else if ((fate -= odds.Silent) < 0)
            wire.IsCut = true;
        else if ((fate -= odds.Lost) < 0)
            wire.Stall(_cluster.Random.Next(2000));
        else if (fate < odds.Refused)
            _cluster.After(0, _silo.Leave);
    }

    /// <summary>One direction of the connection. Bytes arrive in order, and may still arrive after the client has closed it.</summary>
    private sealed class Wire(SimulatedConnection connection) : PipeWriter
    {
        private readonly SimulatedCluster _cluster = connection._cluster;
        private readonly Pipe _arrived = new(ScriptedSilo.Inline);
        private long _lastArrivalMs;
        private bool _isReset;

        public PipeReader Output => _arrived.Reader;

        /// <summary>Gets or sets whether the bytes written from now on are lost.</summary>
        public bool IsCut { get; set; }

        public void Stall(int ms) => _lastArrivalMs = Math.Max(_lastArrivalMs, _cluster.Time.NowMs + ms);

        public void Reset()
        {
            _isReset = true;
            _arrived.Writer.Complete();
        }

        public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default)
        {
            while (!source.IsEmpty)
            {
                byte[] piece = source[..(_cluster.Random.Next(3) == 0 ? _cluster.Random.Next(source.Length) + 1 : source.Length)].ToArray();
                source = source[piece.Length..];
                connection.InjectFault(this);
                Stall(_cluster.Delay());
                if (!IsCut)
                    _cluster.After(_lastArrivalMs - _cluster.Time.NowMs, () => Deliver(piece));
            }

            return default;
        }

        public override void Advance(int bytes) => throw new NotSupportedException();

        public override Memory<byte> GetMemory(int sizeHint = 0) => throw new NotSupportedException();

        public override Span<byte> GetSpan(int sizeHint = 0) => throw new NotSupportedException();

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) => throw new NotSupportedException();

        public override void CancelPendingFlush() => throw new NotSupportedException();

        public override void Complete(Exception? exception = null) => throw new NotSupportedException();

        private void Deliver(byte[] piece)
        {
            if (!_isReset)
                _ = _arrived.Writer.WriteAsync(piece).AsTask();
        }
    }
}
