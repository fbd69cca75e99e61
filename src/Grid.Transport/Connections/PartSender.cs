using System.Buffers.Binary;
using Grid.Formats.Buffers;
using Grid.Transport.Frames;

namespace Grid.Transport.Connections;

/// <summary>Sends the large batches of a connection in parts, one batch after another. Thread-safe.</summary>
/// <remarks>
/// The silo acknowledges each part, and only a window of them is unacknowledged. Other requests, such as those for leases, therefore
/// wait for at most that window, and the acknowledgements show the watchdog that a slow link is alive.
/// </remarks>
/// <param name="writer">The connection's output.</param>
/// <param name="requests">The connection's requests. Each queued batch is one of them, which limits the queue.</param>
/// <param name="close">Closes the connection.</param>
internal sealed class PartSender(FrameWriter writer, RequestTable requests, Action<Exception> close) : IReplyReceiver
{
    private const int PartBytes = 64 * 1024;
    private const int MaxUnacknowledgedParts = 16;

    private readonly Lock _lock = new();
    private readonly Queue<(int Id, PooledBuffer Bytes)> _batches = new();
    private int _sentBytes;
    private int _unacknowledged;

    /// <inheritdoc cref="IRequestChannel.TrySend"/>
    public bool TrySend(PooledBuffer request, IReplyReceiver receiver)
    {
        lock (_lock)
        {
            if (request.Length > PartAssembler.MaxBatchBytes || !requests.TryAdd(receiver, out int id))
                return false;
            _batches.Enqueue((id, request.Retain()));
        }

        request.ReleaseReceived();
        FillWindow(acknowledged: 0);
        return true;
    }

    /// <summary>Discards the unsent batches. Call this after closing the table, which fails them.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            while (_batches.TryDequeue(out (int Id, PooledBuffer Bytes) batch))
                batch.Bytes.Release();
        }
    }

    void IReplyReceiver.OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations) => FillWindow(acknowledged: 1);

    void IReplyReceiver.OnFault(Exception fault, bool wasSent) => close(fault);

    private void FillWindow(int acknowledged)
    {
        bool flush = false;
        bool isStalled;
        lock (_lock)
        {
            _unacknowledged -= acknowledged;
            while (_batches.Count > 0 && _unacknowledged < MaxUnacknowledgedParts && requests.TryAdd(this, out int partId))
                flush |= AppendPart(partId);
            isStalled = _batches.Count > 0 && _unacknowledged == 0;
        }

        if (flush && !FlushScope.TryDefer(writer))
            writer.Queue();
        if (isStalled)
            close(new RequestLostException("The connection has too many requests in flight to send a large batch."));
    }

    /// <summary>Appends the next bytes. A batch ends with an empty part, so that its late reply does not hold the window.</summary>
    /// <returns>True if the caller must arrange a flush.</returns>
    private bool AppendPart(int partId)
    {
        (int batchId, PooledBuffer batch) = _batches.Peek();
        ReadOnlySpan<byte> part = batch.Span.Slice(_sentBytes, Math.Min(PartBytes, batch.Length - _sentBytes));
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, batch.Length);
        bool flush = writer.Append(FrameKind.BatchPart, partId, part, length);
        _unacknowledged++;
        _sentBytes += part.Length;
        if (_sentBytes < batch.Length)
            return flush;
        _sentBytes = 0;
        _batches.Dequeue().Bytes.Release();
        return writer.Append(FrameKind.BatchPart, batchId, length) || flush;
    }
}
