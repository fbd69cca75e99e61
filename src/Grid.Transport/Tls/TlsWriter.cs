using System.IO.Pipelines;
using System.Net.Security;
using Grid.Formats.Buffers;

namespace Grid.Transport.Tls;

/// <summary>Encrypts and sends on the thread that flushes.</summary>
/// <remarks>
/// A write that fails or is interrupted closes the connection, because the peer can decrypt nothing after a missing record. Completing
/// this writer discards unflushed bytes.
/// </remarks>
/// <param name="session">The session.</param>
/// <param name="records">The session's output.</param>
/// <param name="abort">Closes the connection.</param>
internal sealed class TlsWriter(SslStream session, RecordOutput records, Action abort) : PipeWriter
{
    private const int MinBufferBytes = 4096;

    /// <summary>The plaintext of one send, which limits the ciphertext that waits for a slow peer. Its records fit in 128 KiB.</summary>
    private const int MaxBatchBytes = 7 * TlsPipe.MaxRecordBytes;

    /// <summary>Covers the headers and authentication tags of a batch.</summary>
    private const int BatchOverheadBytes = 1024;

    private PooledBuffer? _unflushed;
    private volatile bool _isClosed;

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _unflushed?.Length ?? 0;

    private PooledBuffer Unflushed => _unflushed ??= PooledBuffer.Rent(MinBufferBytes);

    public override Memory<byte> GetMemory(int sizeHint = 0) => Unflushed.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => Unflushed.GetSpan(sizeHint);

    public override void Advance(int bytes) => Unflushed.Advance(bytes);

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        PooledBuffer? buffer = _unflushed;
        _unflushed = null;
        return SendAsync(buffer?.Memory ?? default, buffer, cancellationToken);
    }

    public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default) =>
        _unflushed is null ? SendAsync(source, owner: null, cancellationToken) : base.WriteAsync(source, cancellationToken);

    public override void CancelPendingFlush() => records.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => _isClosed = true;

    private async ValueTask<FlushResult> SendAsync(ReadOnlyMemory<byte> rest, PooledBuffer? owner, CancellationToken cancellation)
    {
        try
        {
            FlushResult result = new(isCanceled: false, _isClosed);
            while (!rest.IsEmpty && !result.IsCompleted && !result.IsCanceled)
            {
                ReadOnlyMemory<byte> part = rest[..Math.Min(rest.Length, MaxBatchBytes)];
                if (part.Length <= TlsPipe.MaxRecordBytes)
                    await session.WriteAsync(part, cancellation).ConfigureAwait(false);
                else
                    await SendBatchAsync(part, cancellation).ConfigureAwait(false);
                result = records.TakeResult();
                rest = rest[part.Length..];
            }

            if (result.IsCompleted || !rest.IsEmpty)
                Close();
            return new FlushResult(result.IsCanceled, _isClosed);
        }
        catch
        {
            Close();
            throw;
        }
        finally
        {
            owner?.Release();
        }
    }

    private async ValueTask SendBatchAsync(ReadOnlyMemory<byte> plaintext, CancellationToken cancellation)
    {
        records.BeginBatch(plaintext.Length + BatchOverheadBytes);
        await session.WriteAsync(plaintext, cancellation).ConfigureAwait(false);
        await records.FlushAsync(cancellation).ConfigureAwait(false);
    }

    private void Close()
    {
        if (_isClosed)
            return;
        _isClosed = true;
        abort();
    }
}
