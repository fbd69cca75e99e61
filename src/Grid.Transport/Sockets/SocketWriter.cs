using System.Diagnostics;
using System.IO.Pipelines;
using System.Net.Sockets;
using Grid.Formats.Buffers;

namespace Grid.Transport.Sockets;

/// <summary>Sends on a socket from the thread that flushes.</summary>
/// <remarks>
/// Completing this writer discards unflushed bytes. The stream-based writer of .NET sends them synchronously instead, which blocks a
/// thread for as long as the peer does not read.
/// </remarks>
/// <param name="socket">The socket, in non-blocking mode. The writer does not own it.</param>
/// <param name="abort">Aborts the connection. A send that is canceled may have written part of a message.</param>
internal sealed class SocketWriter(Socket socket, Action abort) : PipeWriter, IThreadPoolWorkItem
{
    private const int MinBufferBytes = 4096;

    /// <summary>Beyond this size, flushes gain little from sharing a system call.</summary>
    private const int MaxDeferredBytes = 32 << 10;

    /// <summary>A flush after this pause is probably alone, so deferring it would only wake another thread.</summary>
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(1);

    private readonly Lock _lock = new();
    private PooledBuffer? _unflushed;

    /// <summary>The flushed bytes that wait for a thread pool thread. Guarded by the lock.</summary>
    private PooledBuffer? _deferred;
    private Task _deferredSend = Task.CompletedTask;
    private long _flushedAt;
    private volatile bool _isSending;
    private volatile bool _isCanceled;

    /// <summary>Whether small flushes in quick succession complete at once, and a thread pool thread sends them together.</summary>
    public bool Coalesces { get; set; }

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _unflushed?.Length ?? 0;

    private PooledBuffer Unflushed => _unflushed ??= PooledBuffer.Rent(MinBufferBytes);

    public override Memory<byte> GetMemory(int sizeHint = 0) => Unflushed.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => Unflushed.GetSpan(sizeHint);

    public override void Advance(int bytes) => Unflushed.Advance(bytes);

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        (PooledBuffer? buffer, _unflushed) = (_unflushed, null);
        return Coalesces && !_isCanceled && TryDefer(buffer) ? default : SendAndReleaseAsync(buffer, SendDeferred(), cancellationToken);
    }

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default) =>
        _unflushed is null && (!Coalesces || (source.Length > MaxDeferredBytes && SendDeferred().IsCompleted))
            ? SendAsync(source, cancellationToken)
            : base.WriteAsync(source, cancellationToken);

    /// <summary>Starts to send the deferred bytes without blocking. Thread-safe.</summary>
    /// <returns>A task that completes when they have been sent or the connection has failed.</returns>
    public Task SendDeferred()
    {
        if (!Coalesces)
            return Task.CompletedTask;
        lock (_lock)
        {
            (PooledBuffer? buffer, _deferred) = (_deferred, null);
            if (buffer is not null)
                _deferredSend = SendAndReleaseAsync(buffer, Task.CompletedTask, CancellationToken.None).AsTask();
            return _deferredSend;
        }
    }

    void IThreadPoolWorkItem.Execute() => SendDeferred();

    public override void CancelPendingFlush()
    {
        _isCanceled = true;
        Interlocked.MemoryBarrier();
        if (_isSending)
            abort();
    }

    public override void Complete(Exception? exception = null)
    {
        _unflushed = null;
        SendDeferred();
    }

    /// <summary>Takes over the bytes of a flush, unless they are many, follow a pause, or the peer is not keeping up.</summary>
    private bool TryDefer(PooledBuffer? buffer)
    {
        lock (_lock)
        {
            if (buffer is null)
                return _deferred is not null;
            long previous = _flushedAt;
            _flushedAt = Stopwatch.GetTimestamp();
            if (_deferred is null && Stopwatch.GetElapsedTime(previous, _flushedAt) >= MinPause)
                return false;
            if (!_deferredSend.IsCompleted || buffer.Length + (_deferred?.Length ?? 0) > MaxDeferredBytes)
                return false;
            if (_deferred is not null)
            {
                _deferred.Write(buffer.Span);
                buffer.Release();
                return true;
            }

            _deferred = buffer;
        }

        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        return true;
    }

    private async ValueTask<FlushResult> SendAndReleaseAsync(PooledBuffer? buffer, Task earlier, CancellationToken cancellation)
    {
        try
        {
            await earlier.WaitAsync(cancellation).ConfigureAwait(false);
            return await SendAsync(buffer?.Memory ?? default, cancellation).ConfigureAwait(false);
        }
        finally
        {
            buffer?.Release();
        }
    }

    private ValueTask<FlushResult> SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        int sent = cancellation.IsCancellationRequested ? 0 : SendAvailable(bytes.Span);
        return sent == bytes.Length && !_isCanceled ? default : SendRestAsync(bytes[sent..], cancellation);
    }

    /// <summary>Sends as much as the socket takes without waiting, which is usually everything and costs less than an asynchronous send.</summary>
    /// <returns>The number of bytes sent. After a failure that is 0, and the asynchronous send fails too.</returns>
    private int SendAvailable(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return bytes.IsEmpty ? 0 : SocketCalls.Send(socket, bytes);
        }
        catch (ObjectDisposedException)
        {
            return 0;
        }
    }

    private async ValueTask<FlushResult> SendRestAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        try
        {
            while (!bytes.IsEmpty)
            {
                ValueTask<int> sending = socket.SendAsync(bytes, SocketFlags.None, cancellation);
                if (!sending.IsCompleted)
                {
                    _isSending = true;
                    Interlocked.MemoryBarrier();
                    if (_isCanceled)
                        abort();
                }

                bytes = bytes[await sending.ConfigureAwait(false)..];
                _isSending = false;
            }
        }
        catch (Exception fault) when (fault is SocketException or ObjectDisposedException)
        {
            // Like any pipe whose reader is gone. The reading side of the connection reports the cause.
            return new FlushResult(_isCanceled, isCompleted: true);
        }

        (bool isCanceled, _isCanceled) = (_isCanceled, false);
        return new FlushResult(isCanceled, isCompleted: false);
    }
}
