using System.Buffers.Binary;
using Grid.Transport.Frames;

namespace Grid.Transport.Connections;

/// <summary>
/// Sends the batches that a connection cannot write at once: large ones in parts, one after another, and small ones when its output has
/// capacity. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// The silo acknowledges each part, and only a window of them is unacknowledged. Other requests, such as those for leases, therefore
/// wait for at most that window, and the acknowledgements show the watchdog that a slow link is alive.
/// </para>
/// <para>The batches of one shard keep their order, because the shard would soon reject one that has overtaken another.</para>
/// </remarks>
/// <param name="writer">The connection's output.</param>
/// <param name="requests">The connection's requests. A batch joins them with its last frame.</param>
/// <param name="backlog">Holds the waiting batches.</param>
/// <param name="close">Closes the connection.</param>
internal sealed class BatchUploader(FrameWriter writer, RequestTable requests, CarrierBacklog backlog, Action<Exception> close)
    : IReplyReceiver
{
    private const int PartBytes = 64 * 1024;
    private const int MaxUnacknowledgedParts = 16;

    /// <summary>The bytes in the output from which small batches wait.</summary>
    private const int MaxOutputBytes = 512 * 1024;

    private readonly Lock _lock = new();

    /// <summary>The shards that have a batch in the backlog or in the upload.</summary>
    private readonly HashSet<int> _waitingShards = [];
    private QueuedRequest? _upload;
    private int _uploadedBytes;
    private int _unacknowledgedParts;
    private bool _needsFlush;
    private volatile bool _hasWaiting;

    private long OutputCapacity => MaxOutputBytes - writer.WaitingBytes;

    /// <summary>Returns whether a small batch must go through <see cref="TrySend"/>.</summary>
    public bool MustWait(int shard)
    {
        if (OutputCapacity <= 0)
            return true;
        if (!_hasWaiting)
            return false;
        lock (_lock)
            return _waitingShards.Contains(shard);
    }

    /// <summary>Queues a batch. Returns false if the connection is closed.</summary>
    public bool TrySend(in QueuedRequest batch)
    {
        lock (_lock)
        {
            if (requests.IsClosed)
                return false;
            backlog.Add(batch);
            _hasWaiting = true;
        }

        Send(OutputCapacity);
        return true;
    }

    /// <summary>Handles the end of a write. The next one has batches even if other frames have filled the output meanwhile.</summary>
    public void OnWritten()
    {
        if (_hasWaiting)
            Send(MaxOutputBytes);
    }

    /// <summary>Fails the unsent batches. Call this after closing the table.</summary>
    public void Clear(Exception reason)
    {
        lock (_lock)
        {
            if (_upload is { } incomplete)
                backlog.Fail(incomplete, reason);
            _upload = null;
            foreach (QueuedRequest batch in backlog.TakeAll())
                backlog.Fail(batch, reason);
        }
    }

    void IReplyReceiver.OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations)
    {
        lock (_lock)
            _unacknowledgedParts--;
        Send(OutputCapacity);
    }

    void IReplyReceiver.OnFault(Exception fault, bool wasSent) => close(fault);

    private void Send(long capacity)
    {
        bool flush;
        bool isStalled;
        lock (_lock)
        {
            _needsFlush = false;
            _waitingShards.Clear();
            ContinueUpload();
            for (int left = backlog.Count; left > 0; left--)
                SendHeadOrRotate(ref capacity);
            _hasWaiting = _waitingShards.Count > 0;
            isStalled = _upload is not null && _unacknowledgedParts == 0;
            flush = _needsFlush;
        }

        if (flush && !FlushScope.TryDefer(writer))
            writer.Queue();
        if (isStalled)
            close(new RequestLostException("The connection has too many requests in flight to send a large batch."));
    }

    private void SendHeadOrRotate(ref long capacity)
    {
        QueuedRequest head = backlog.Head;
        bool hasCapacity = head.IsLarge ? _upload is null : capacity > 0;
        if (!hasCapacity || _waitingShards.Contains(head.Shard))
        {
            _waitingShards.Add(head.Shard);
            backlog.Rotate();
            return;
        }

        if (backlog.Take() is not { } batch)
            return;
        if (batch.IsLarge)
        {
            _upload = batch;
            _uploadedBytes = 0;
            ContinueUpload();
        }
        else if (requests.TryAdd(batch.Receiver, out int id))
        {
            capacity -= batch.Request.Length;
            Append(id, batch);
        }
        else
        {
            backlog.Fail(batch, new RequestLostException("The connection is closed or has too many requests in flight."));
        }
    }

    private void Append(int id, in QueuedRequest batch)
    {
        _needsFlush |= writer.Append(FrameKind.Batch, id, batch.Request);
        batch.Request.ReleaseReceived();
    }

    /// <summary>Fills the window. A batch ends with an empty part, so that its late reply does not hold the window.</summary>
    private void ContinueUpload()
    {
        if (_upload is not { } batch)
            return;
        ReadOnlySpan<byte> bytes = batch.Request.Span;
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, bytes.Length);
        while (_uploadedBytes < bytes.Length && _unacknowledgedParts < MaxUnacknowledgedParts && requests.TryAdd(this, out int partId))
        {
            ReadOnlySpan<byte> part = bytes.Slice(_uploadedBytes, Math.Min(PartBytes, bytes.Length - _uploadedBytes));
            _needsFlush |= writer.Append(FrameKind.BatchPart, partId, part, length);
            _uploadedBytes += part.Length;
            _unacknowledgedParts++;
        }

        if (_uploadedBytes < bytes.Length || !requests.TryAdd(batch.Receiver, out int id))
        {
            _waitingShards.Add(batch.Shard);
            return;
        }

        _upload = null;
        batch.Request.ReleaseReceived();
        _needsFlush |= writer.Append(FrameKind.BatchPart, id, length);
    }
}
