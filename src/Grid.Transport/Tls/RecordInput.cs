using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;

namespace Grid.Transport.Tls;

/// <summary>Passes received TLS records from the transport's buffer to the session.</summary>
/// <remarks>
/// A read never passes the end of a record. The session therefore holds no record that it has not decrypted, and
/// <see cref="TlsReader"/> can wait for the transport itself. Only <see cref="CancelPendingRead"/> is thread-safe.
/// </remarks>
internal sealed class RecordInput(PipeReader transport)
{
    /// <summary>A record starts with <c>[type u8] [version u16] [length u16]</c>.</summary>
    private const int HeaderBytes = 5;
    private const int LengthOffset = 3;

    /// <summary>The result of the transport's last read, which is valid while <see cref="_isHeld"/>.</summary>
    private ReadOnlySequence<byte> _received;
    private bool _isHeld;
    private long _receivedBytes;

    /// <summary>The bytes of the current record that the session has not read, or 0 until a header has arrived.</summary>
    private int _recordBytes;
    private bool _hasEnded;

    /// <summary>Gets whether the session can read a whole record, or the end of the stream, without waiting.</summary>
    public bool HasRecord => _hasEnded || (_recordBytes > 0 && _receivedBytes >= _recordBytes);

    private bool HasBytes => _hasEnded || (_recordBytes > 0 && _receivedBytes > 0);

    /// <summary>Waits for more bytes. The caller passes the result to <see cref="Accept"/>.</summary>
    public ValueTask<ReadResult> ReceiveAsync(CancellationToken cancellation)
    {
        if (_isHeld)
            Release(consumed: _received.Start);
        return transport.ReadAsync(cancellation);
    }

    /// <summary>Takes the result of <see cref="ReceiveAsync"/>.</summary>
    /// <returns>False if the read was canceled.</returns>
    public bool Accept(in ReadResult result)
    {
        _received = result.Buffer;
        _receivedBytes = _received.Length;
        _isHeld = true;
        _hasEnded = result.IsCompleted;
        ReadHeader();
        return !result.IsCanceled;
    }

    /// <summary>Reads like a stream.</summary>
    /// <exception cref="CanceledException">The transport's pending read was canceled.</exception>
    public ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellation) =>
        HasBytes ? new(CopyTo(destination.Span)) : ReceiveAndCopyAsync(destination, cancellation);

    public void CancelPendingRead() => transport.CancelPendingRead();

    public void Complete() => transport.Complete();

    private async ValueTask<int> ReceiveAndCopyAsync(Memory<byte> destination, CancellationToken cancellation)
    {
        while (!HasBytes)
        {
            if (!Accept(await ReceiveAsync(cancellation).ConfigureAwait(false)))
                throw new CanceledException();
        }

        return CopyTo(destination.Span);
    }

    private int CopyTo(Span<byte> destination)
    {
        int count = (int)Math.Min(_receivedBytes, Math.Min(_recordBytes, destination.Length));
        if (count == 0)
            return 0;
        _recordBytes -= count;
        if (count == _receivedBytes)
        {
            _received.CopyTo(destination);
            Release(consumed: _received.End);
            return count;
        }

        _received.Slice(0, count).CopyTo(destination);
        _received = _received.Slice(count);
        _receivedBytes -= count;
        ReadHeader();
        return count;
    }

    private void ReadHeader()
    {
        if (_recordBytes > 0)
            return;
        if (_receivedBytes >= HeaderBytes)
        {
            ReadOnlySpan<byte> header = _received.FirstSpan;
            if (header.Length < HeaderBytes)
                header = _received.Slice(0, HeaderBytes).ToArray();
            _recordBytes = HeaderBytes + BinaryPrimitives.ReadUInt16BigEndian(header[LengthOffset..]);
        }
        else if (_hasEnded)
        {
            // The session reports a truncated header.
            _recordBytes = HeaderBytes;
        }
    }

    private void Release(SequencePosition consumed)
    {
        transport.AdvanceTo(consumed, _received.End);
        _received = default;
        _receivedBytes = 0;
        _isHeld = false;
    }

    /// <summary>Ends a read of the session, which rethrows an <see cref="IOException"/> unchanged and stays usable.</summary>
    internal sealed class CanceledException() : IOException("The read was canceled.");
}
