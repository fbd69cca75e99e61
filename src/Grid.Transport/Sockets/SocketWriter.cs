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
internal sealed class SocketWriter(Socket socket, Action abort) : PipeWriter
{
    private const int MinBufferBytes = 4096;

    private PooledBuffer? _unflushed;
    private volatile bool _isSending;
    private volatile bool _isCanceled;

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _unflushed?.Length ?? 0;

    private PooledBuffer Unflushed => _unflushed ??= PooledBuffer.Rent(MinBufferBytes);

    public override Memory<byte> GetMemory(int sizeHint = 0) => Unflushed.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => Unflushed.GetSpan(sizeHint);

    public override void Advance(int bytes) => Unflushed.Advance(bytes);

    public override async ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        (PooledBuffer? buffer, _unflushed) = (_unflushed, null);
        try
        {
            return await SendAsync(buffer?.Memory ?? default, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            buffer?.Release();
        }
    }

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default) =>
        _unflushed is null ? SendAsync(source, cancellationToken) : base.WriteAsync(source, cancellationToken);

    public override void CancelPendingFlush()
    {
        _isCanceled = true;
        Interlocked.MemoryBarrier();
        if (_isSending)
            abort();
    }

    public override void Complete(Exception? exception = null) => _unflushed = null;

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
            return bytes.IsEmpty ? 0 : socket.Send(bytes, SocketFlags.None, out _);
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
