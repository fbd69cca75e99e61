using System.IO.Pipelines;
using Grid.Formats.Buffers;

namespace Grid.Transport.Frames;

/// <summary>The output buffer of a connection. Frames appended while a write is pending or in progress leave in the next write.</summary>
/// <remarks>
/// Thread-safe and non-blocking. When an append returns true, the caller must call <see cref="Flush"/> or <see cref="Queue"/>, or queue
/// this work item.
/// </remarks>
/// <param name="output">The connection.</param>
/// <param name="work">Runs the write of frames that were appended during another write.</param>
/// <param name="onFault">Called once if a write fails. Later frames are dropped.</param>
internal sealed class FrameWriter(PipeWriter output, IWorkQueue work, Action<Exception> onFault) : IFlushable, IThreadPoolWorkItem
{
    private const int MinBufferBytes = 4 * 1024;

    /// <summary>Larger payloads are written from their own buffer instead of being copied.</summary>
    private const int MaxCopiedBytes = 16 * 1024;

    /// <summary>The size at which another buffer is started, so that growing never copies much.</summary>
    private const int MaxBufferBytes = 256 * 1024;

    private readonly Lock _lock = new();

    /// <summary>The waiting buffers that precede <see cref="_open"/>, or null. Only large frames and long writes need any.</summary>
    private List<PooledBuffer>? _closed;

    /// <summary>The waiting buffer that takes the next frame, or null.</summary>
    private PooledBuffer? _open;

    /// <summary>An empty buffer of the minimum size, or null. With it, small writes allocate nothing.</summary>
    private PooledBuffer? _spare;
    private TaskCompletionSource? _drained;
    private long _waitingBytes;
    private int _bufferBytes = MinBufferBytes;
    private bool _isFlushDue;
    private bool _isWriting;
    private volatile bool _isQueued;
    private bool _hasFailed;

    /// <summary>Gets whether the next write waits in the work queue, in which case any thread may <see cref="Flush"/> sooner.</summary>
    public bool IsQueued => _isQueued;

    /// <summary>Gets the number of bytes that wait for a write to start.</summary>
    public long WaitingBytes => Volatile.Read(ref _waitingBytes);

    /// <summary>Gets or sets the action that runs after each successful write, outside the lock.</summary>
    public Action? OnWritten { get; set; }

    /// <summary>Appends a frame and copies its payload, which starts with <paramref name="prefix"/>.</summary>
    /// <returns>True if the caller must arrange a flush.</returns>
    public bool Append(FrameKind kind, int id, ReadOnlySpan<byte> payload, ReadOnlySpan<byte> prefix = default)
    {
        lock (_lock)
        {
            if (_hasFailed)
                return false;
            AppendHeader(kind, id, prefix.Length + payload.Length, prefix, payload);
            return TakeFlush();
        }
    }

    /// <summary>Appends a frame. The caller keeps its reference to the payload; the writer takes its own if it needs one.</summary>
    /// <param name="kind">The frame's kind.</param>
    /// <param name="id">The request ID.</param>
    /// <param name="payload">The payload.</param>
    /// <param name="prefix">Bytes that precede <paramref name="payload"/> as part of the frame's payload.</param>
    /// <returns>True if the caller must arrange a flush.</returns>
    public bool Append(FrameKind kind, int id, PooledBuffer payload, ReadOnlySpan<byte> prefix = default)
    {
        lock (_lock)
        {
            if (_hasFailed)
                return false;
            bool isCopied = payload.Length <= MaxCopiedBytes;
            AppendHeader(kind, id, prefix.Length + payload.Length, prefix, isCopied ? payload.Span : []);
            if (!isCopied)
                CloseOpen().Add(payload.Retain());
            return TakeFlush();
        }
    }

    /// <summary>Appends a frame whose payload is encoded in place. The caller must flush.</summary>
    public void Encode<T>(FrameKind kind, int id, T payload)
        where T : IFramePayload
    {
        lock (_lock)
        {
            if (_hasFailed)
                return;
            PooledBuffer open = Reserve(Frame.HeaderBytes + payload.MaxBytes);
            int start = open.Length;
            open.Advance(Frame.HeaderBytes);
            payload.WriteTo(open);
            int frameBytes = open.Length - start;
            Frame.WriteHeader(open.WritableSpan[start..], kind, id, frameBytes - Frame.HeaderBytes);
            _waitingBytes += frameBytes;
            _isFlushDue = true;
        }
    }

    /// <summary>Starts writing the waiting frames on the calling thread, unless a write is in progress.</summary>
    public void Flush()
    {
        List<PooledBuffer>? closed;
        PooledBuffer? last;
        lock (_lock)
        {
            _isQueued = false;
            if (_isWriting || _waitingBytes == 0)
                return;
            _isWriting = true;
            _bufferBytes = (int)Math.Clamp(_waitingBytes, MinBufferBytes, MaxBufferBytes);
            _waitingBytes = 0;
            closed = _closed is null ? null : CloseOpen();
            last = _open;
            _closed = null;
            _open = null;
        }

        if (closed is null)
            Write(last!);
        else
            _ = WriteAsync(closed, started: null);
    }

    /// <summary>Leaves the next write to the work queue.</summary>
    public void Queue()
    {
        _isQueued = true;
        work.Queue(this);
    }

    /// <summary>Returns a task that completes when all frames are written or the connection has failed.</summary>
    public Task WhenDrainedAsync()
    {
        lock (_lock)
            return _isFlushDue ? (_drained ??= new TaskCompletionSource()).Task : Task.CompletedTask;
    }

    void IThreadPoolWorkItem.Execute() => Flush();

    private static void ThrowIfClosed(FlushResult result)
    {
        if (result.IsCompleted)
            throw new IOException("The connection was closed.");
    }

    private void AppendHeader(FrameKind kind, int id, int payloadBytes, ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> copied)
    {
        PooledBuffer open = Reserve(Frame.HeaderBytes + prefix.Length + copied.Length);
        Span<byte> frame = open.GetSpan();
        Frame.WriteHeader(frame, kind, id, payloadBytes);
        prefix.CopyTo(frame[Frame.HeaderBytes..]);
        copied.CopyTo(frame[(Frame.HeaderBytes + prefix.Length)..]);
        open.Advance(Frame.HeaderBytes + prefix.Length + copied.Length);
        _waitingBytes += Frame.HeaderBytes + payloadBytes;
    }

    /// <summary>Returns the buffer for the next frame, with enough capacity that writing the frame cannot fail halfway.</summary>
    private PooledBuffer Reserve(int bytes)
    {
        if (_open?.Length >= MaxBufferBytes)
            CloseOpen();
        _open ??= TakeBuffer(Math.Max(_bufferBytes, bytes));
        _open.GetSpan(bytes);
        return _open;
    }

    private PooledBuffer TakeBuffer(int bytes)
    {
        if (bytes > MinBufferBytes || _spare is not { } spare)
            return PooledBuffer.Rent(bytes);
        _spare = null;
        return spare;
    }

    /// <summary>Makes the next frame start a buffer, and returns all waiting buffers.</summary>
    private List<PooledBuffer> CloseOpen()
    {
        _closed ??= [];
        if (_open is not null)
            _closed.Add(_open);
        _open = null;
        return _closed;
    }

    private bool TakeFlush()
    {
        bool isFirst = !_isFlushDue;
        _isFlushDue = true;
        return isFirst;
    }

    /// <summary>Writes one buffer. That usually completes at once, and then needs no state machine.</summary>
    private void Write(PooledBuffer buffer)
    {
        Exception? fault = null;
        try
        {
            ValueTask<FlushResult> writing = output.WriteAsync(buffer.Memory);
            if (!writing.IsCompleted)
            {
                _ = WriteAsync([buffer], writing.AsTask());
                return;
            }

            ThrowIfClosed(writing.Result);
        }
        catch (Exception e)
        {
            fault = e;
        }

        if (buffer.Capacity == MinBufferBytes && buffer.TryClear())
        {
            EndWrite(fault, spare: buffer);
            return;
        }

        buffer.Release();
        EndWrite(fault, spare: null);
    }

    /// <param name="buffers">The buffers to write and release.</param>
    /// <param name="started">The write of the only buffer, if it has started.</param>
    private async Task WriteAsync(List<PooledBuffer> buffers, Task<FlushResult>? started)
    {
        Exception? fault = null;
        try
        {
            foreach (PooledBuffer buffer in buffers)
                ThrowIfClosed(await (started ?? output.WriteAsync(buffer.Memory).AsTask()).ConfigureAwait(false));
        }
        catch (Exception e)
        {
            fault = e;
        }

        Release(buffers);
        EndWrite(fault, spare: null);
    }

    /// <summary>Leaves the next write to another thread, so that a caller never ends up writing the frames of others indefinitely.</summary>
    private void EndWrite(Exception? fault, PooledBuffer? spare)
    {
        bool hasMore;
        TaskCompletionSource? drained = null;
        lock (_lock)
        {
            if (fault is not null)
            {
                _hasFailed = true;
                _waitingBytes = 0;
                Release(CloseOpen());
            }

            if (_spare is null)
                _spare = spare;
            else
                spare?.Release();
            _isWriting = false;
            hasMore = _waitingBytes > 0;
            _isFlushDue = hasMore;
            if (!hasMore)
                (drained, _drained) = (_drained, null);
        }

        if (fault is not null)
            onFault(fault);
        else
            OnWritten?.Invoke();
        if (hasMore)
            Queue();
        drained?.SetResult();
    }

    private static void Release(List<PooledBuffer> buffers)
    {
        foreach (PooledBuffer buffer in buffers)
            buffer.Release();
        buffers.Clear();
    }
}
