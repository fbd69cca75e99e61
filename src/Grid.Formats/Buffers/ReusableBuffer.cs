namespace Grid.Formats.Buffers;

/// <summary>A long-lived scratch buffer that gives its array back to the pool after a large use. Not thread-safe.</summary>
internal sealed class ReusableBuffer
{
    private const int InitialBytes = 256;
    private const int MaxRetainedBytes = 16 << 10;

    private PooledBuffer? _buffer;

    public PooledBuffer Buffer => _buffer ??= PooledBuffer.Rent(InitialBytes);

    /// <summary>The written bytes. Reading them rents nothing.</summary>
    public ReadOnlySpan<byte> Span => _buffer is null ? [] : _buffer.Span;

    /// <summary>Appends bytes. The first write rents only what it needs, because a call can have more buffers than a pool keeps.</summary>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.IsEmpty)
            (_buffer ??= PooledBuffer.Rent(bytes.Length)).Write(bytes);
    }

    /// <summary>Empties the buffer, and keeps its array, so that a span of it stays readable until the next write.</summary>
    public void Truncate() => _buffer?.Truncate(0);

    /// <summary>Empties the buffer. Read <see cref="Buffer"/> again afterward.</summary>
    /// <param name="isReused">False to give back even a small array.</param>
    public void Clear(bool isReused = true)
    {
        if (_buffer is not { } buffer)
            return;
        if (isReused && buffer.Capacity <= MaxRetainedBytes)
        {
            buffer.Truncate(0);
            return;
        }

        buffer.Release();
        _buffer = null;
    }
}
