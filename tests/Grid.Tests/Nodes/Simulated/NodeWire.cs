using System.IO.Pipelines;
using Grid.Tests.Simulation;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>One direction of a connection between two nodes. It delays and splits the bytes, and keeps their order.</summary>
/// <param name="world">The world.</param>
/// <param name="beforeRead">Called before the receiver reads each piece.</param>
internal sealed class NodeWire(World world, Action beforeRead) : PipeWriter
{
    /// <summary>The reader runs inside each write, so that it needs no thread.</summary>
    private static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, useSynchronizationContext: false);

    private readonly System.IO.Pipelines.Pipe _arrived = new(Inline);
    private long _lastArrivalUs;
    private bool _isReset;

    public PipeReader Output => _arrived.Reader;

    /// <summary>Ends the receiver's input, and loses the bytes that have not arrived.</summary>
    public void Reset()
    {
        _isReset = true;
        _arrived.Writer.Complete();
    }

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default)
    {
        while (!source.IsEmpty)
        {
            byte[] piece = source[..(world.Random.Chance(0.1) ? world.Random.Between(1, source.Length) : source.Length)].ToArray();
            source = source[piece.Length..];
            _lastArrivalUs = Math.Max(_lastArrivalUs, world.NowUs + world.Random.Between(50, NodeCluster.MaxDelayUs));
            world.After(_lastArrivalUs - world.NowUs, null, () => Deliver(piece));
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
        if (_isReset)
            return;
        beforeRead();
        _ = _arrived.Writer.WriteAsync(piece).AsTask();
    }
}
