using System.IO.Pipelines;

namespace Grid.Tests.Simulation.Congestion;

/// <summary>One direction of a TCP connection on a limited link. A write waits while the send buffer is full.</summary>
internal sealed class LimitedSocket(LimitedLink link, SimSilo? receiver) : PipeWriter
{
    private const int SendBufferBytes = 128 << 10;

    private readonly LimitedLink.Flow _flow = new(receiver);
    private readonly System.IO.Pipelines.Pipe _arrived = new(SimSocket.Inline);
    private TaskCompletionSource<FlushResult>? _write;

    public PipeReader Output => _arrived.Reader;

    /// <summary>Returns whether the client has closed the connection. Only the bytes that were written until then still arrive.</summary>
    public Func<bool> IsClosed { get; set; } = static () => false;

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default)
    {
        if (IsClosed())
            return new(new FlushResult(isCanceled: false, isCompleted: true));
        for (int start = 0; start < source.Length; start += LimitedLink.SegmentBytes)
        {
            byte[] segment = source[start..Math.Min(start + LimitedLink.SegmentBytes, source.Length)].ToArray();
            link.Send(_flow, segment.Length, () => Deliver(segment));
        }

        if (_flow.QueuedBytes <= SendBufferBytes)
            return default;
        _write = new TaskCompletionSource<FlushResult>();
        return new(_write.Task);
    }

    public override void Advance(int bytes) => throw new NotSupportedException();

    public override Memory<byte> GetMemory(int sizeHint = 0) => throw new NotSupportedException();

    public override Span<byte> GetSpan(int sizeHint = 0) => throw new NotSupportedException();

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) => throw new NotSupportedException();

    public override void CancelPendingFlush() => throw new NotSupportedException();

    public override void Complete(Exception? exception = null) => throw new NotSupportedException();

    private void Deliver(byte[] segment)
    {
        _ = _arrived.Writer.WriteAsync(segment).AsTask();
        if (_flow.QueuedBytes <= SendBufferBytes)
            Interlocked.Exchange(ref _write, null)?.SetResult(default);
    }
}
