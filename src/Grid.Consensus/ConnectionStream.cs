using Microsoft.AspNetCore.Connections;

namespace Grid.Consensus;

/// <summary>A connection's transport as an asynchronous stream that any thread may dispose while a read or write is in progress.</summary>
/// <remarks>Every failure of the transport is an <see cref="IOException"/>.</remarks>
internal sealed class ConnectionStream(ConnectionContext context) : Stream
{
    private readonly Stream _input = context.Transport.Input.AsStream(leaveOpen: true);
    private readonly Stream _output = context.Transport.Output.AsStream(leaveOpen: true);
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();
    private int _inProgress;
    private bool _isDisposed;

    /// <summary>Completes when the stream is disposed and no operation uses the transport's buffers.</summary>
    public Task Released => _released.Task;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Enter();
        try
        {
            return await _input.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is not IOException && !cancellationToken.IsCancellationRequested)
        {
            throw new IOException(failure.Message, failure);
        }
        finally
        {
            Leave();
        }
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Enter();
        try
        {
            await _output.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is not IOException && !cancellationToken.IsCancellationRequested)
        {
            throw new IOException(failure.Message, failure);
        }
        finally
        {
            Leave();
        }
    }

    public override void Flush()
    {
        // Every write flushes.
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            lock (_lock)
            {
                _isDisposed = true;
                if (_inProgress == 0)
                    _released.TrySetResult();
            }

            // Closing the socket ends the operations in progress.
            context.Abort();
        }

        base.Dispose(disposing);
    }

    private void Enter()
    {
        lock (_lock)
        {
            if (_isDisposed)
                throw new IOException("The connection is closed.");
            _inProgress++;
        }
    }

    private void Leave()
    {
        lock (_lock)
        {
            if (--_inProgress == 0 && _isDisposed)
                _released.TrySetResult();
        }
    }
}
