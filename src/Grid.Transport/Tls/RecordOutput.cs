using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;

namespace Grid.Transport.Tls;

/// <summary>Passes the session's TLS records to the transport, and keeps the flush results that a stream cannot return.</summary>
/// <remarks>Writes may overlap, because a read of the session can write too, for example to answer a renegotiation.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle, and a write may outlast the connection.")]
internal sealed class RecordOutput(PipeWriter transport)
{
    private readonly SemaphoreSlim _writing = new(1);
    private volatile int _batchBytes;
    private volatile bool _isCanceled;
    private volatile bool _isClosed;

    /// <summary>Collects the next records in the transport's buffer until <see cref="FlushAsync"/>, so that they share one send.</summary>
    /// <param name="capacity">The size of the buffer.</param>
    public void BeginBatch(int capacity) => _batchBytes = capacity;

    /// <summary>Returns the combined result of the transport's flushes since the last call.</summary>
    public FlushResult TakeResult()
    {
        FlushResult result = new(_isCanceled, _isClosed);
        if (result.IsCanceled)
            _isCanceled = false;
        return result;
    }

    /// <summary>Sends a record from the session's buffer, or adds it to the batch.</summary>
    public async ValueTask WriteAsync(ReadOnlyMemory<byte> record, CancellationToken cancellation)
    {
        await _writing.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (_batchBytes > 0)
                AddToBatch(record.Span);
            else
                Keep(await transport.WriteAsync(record, cancellation).ConfigureAwait(false));
        }
        finally
        {
            _writing.Release();
        }
    }

    /// <summary>Sends the batch, and ends it.</summary>
    public async ValueTask FlushAsync(CancellationToken cancellation)
    {
        await _writing.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            _batchBytes = 0;
            Keep(await transport.FlushAsync(cancellation).ConfigureAwait(false));
        }
        finally
        {
            _writing.Release();
        }
    }

    public void CancelPendingFlush() => transport.CancelPendingFlush();

    public void Complete() => transport.Complete();

    private void AddToBatch(ReadOnlySpan<byte> record)
    {
        if (transport is { CanGetUnflushedBytes: true, UnflushedBytes: 0 })
            transport.GetSpan(_batchBytes);
        transport.Write(record);
    }

    private void Keep(FlushResult result)
    {
        if (result.IsCanceled)
            _isCanceled = true;
        if (result.IsCompleted)
            _isClosed = true;
    }
}
