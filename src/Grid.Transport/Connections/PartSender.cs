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
    private readonly Queue<(int Id, PooledBuffer Bytes, TaskCompletionSource Upload)> _batches = new();

    /// <summary>For each part in flight, the upload that it ends, if any. The silo acknowledges parts in order.</summary>
    private readonly Queue<TaskCompletionSource?> _unacknowledged = new();
    private int _sentBytes;

    /// <inheritdoc cref="IRequestChannel.TrySend"/>
    public bool TrySend(PooledBuffer request, IReplyReceiver receiver)
    {
        // Notify the receiver first. Once it is in the table, a close can complete it, and its owner can reuse it.
        TaskCompletionSource upload = new(TaskCreationOptions.RunContinuationsAsynchronously);
        (receiver as IUploadObserver)?.OnUploading(upload.Task);
        lock (_lock)
        {
            if (request.Length > PartAssembler.MaxBatchBytes || !requests.TryAdd(receiver, out int id))
            {
                upload.SetResult();
                return false;
            }

            _batches.Enqueue((id, request.Retain(), upload));
        }

        request.ReleaseReceived();
        FillWindow(isAcknowledgement: false);
        return true;
    }

    /// <summary>Discards the unsent batches. Call this after closing the table, which fails them.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            while (_batches.TryDequeue(out (int Id, PooledBuffer Bytes, TaskCompletionSource Upload) batch))
            {
                batch.Bytes.Release();
                batch.Upload.SetResult();
            }

            while (_unacknowledged.TryDequeue(out TaskCompletionSource? upload))
                upload?.SetResult();
        }
    }

    void IReplyReceiver.OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations) => FillWindow(isAcknowledgement: true);

    void IReplyReceiver.OnFault(Exception fault, bool wasSent) => close(fault);

    private void FillWindow(bool isAcknowledgement)
    {
        bool flush = false;
        bool isStalled;
        lock (_lock)
        {
            if (isAcknowledgement && _unacknowledged.TryDequeue(out TaskCompletionSource? upload))
                upload?.SetResult();
            while (_batches.Count > 0 && _unacknowledged.Count < MaxUnacknowledgedParts && requests.TryAdd(this, out int partId))
                flush |= AppendPart(partId);
            isStalled = _batches.Count > 0 && _unacknowledged.Count == 0;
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
        (int batchId, PooledBuffer batch, TaskCompletionSource upload) = _batches.Peek();
        ReadOnlySpan<byte> part = batch.Span.Slice(_sentBytes, Math.Min(PartBytes, batch.Length - _sentBytes));
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, batch.Length);
        bool flush = writer.Append(FrameKind.BatchPart, partId, part, length);
        _sentBytes += part.Length;
        bool isLast = _sentBytes == batch.Length;
        _unacknowledged.Enqueue(isLast ? upload : null);
        if (!isLast)
            return flush;
        _sentBytes = 0;
        _batches.Dequeue().Bytes.Release();
        return writer.Append(FrameKind.BatchPart, batchId, length) || flush;
    }
}
