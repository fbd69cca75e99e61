using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>An encoded batch, either borrowed from a connection's receive buffer or in a buffer of its own.</summary>
/// <remarks>Borrowed bytes are valid only during the call. They are copied only if the batch must wait or be changed.</remarks>
internal readonly ref struct BatchBytes
{
    private BatchBytes(ReadOnlySpan<byte> span, PooledBuffer? buffer)
    {
        Span = span;
        Buffer = buffer;
    }

    public ReadOnlySpan<byte> Span { get; }

    /// <summary>The batch's own buffer, or null if its bytes are borrowed.</summary>
    public PooledBuffer? Buffer { get; }

    public int Length => Span.Length;

    public static implicit operator BatchBytes(PooledBuffer buffer) => new(buffer.Span, buffer);

    public static BatchBytes Borrow(ReadOnlySpan<byte> bytes) => new(bytes, null);

    /// <summary>Returns a buffer with an additional reference, which ends with <see cref="PooledBuffer.Release"/>.</summary>
    public PooledBuffer Retain() => Buffer?.Retain() ?? Copy();

    /// <summary>Returns a buffer that replaces this value. Its receiver calls <see cref="PooledBuffer.ReleaseReceived"/>.</summary>
    public PooledBuffer ToBuffer() => Buffer ?? Copy();

    /// <inheritdoc cref="PooledBuffer.ReleaseReceived"/>
    public void ReleaseReceived() => Buffer?.ReleaseReceived();

    private PooledBuffer Copy()
    {
        PooledBuffer copy = PooledBuffer.RentReceived(Length);
        Span.CopyTo(copy.WritableSpan);
        return copy;
    }
}
