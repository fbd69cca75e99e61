using Grid.Formats.Buffers;

namespace Grid.Resp.Sessions;

/// <summary>A queue of bytes in pooled chunks, so that a long one is never copied and gives its memory back as it is consumed.</summary>
/// <remarks>Not thread-safe.</remarks>
/// <param name="keepsSmallChunk">Whether an empty queue keeps 1 KiB for reuse. Otherwise it holds no buffer.</param>
internal sealed class ChunkQueue(bool keepsSmallChunk = false)
{
    public const int ChunkBytes = 1 << 20;

    private const int MinChunkBytes = 1024;

    private Queue<PooledBuffer>? _full;
    private PooledBuffer? _last;

    /// <summary>A reference to a chunk that was taken. The chunk is free once the consumer has released its own.</summary>
    private PooledBuffer? _kept;

    public bool IsEmpty => _last is null;

    public void Write(ReadOnlySpan<byte> bytes)
    {
        _last ??= StartChunk(bytes.Length);
        for (int free = ChunkBytes - _last.Length; bytes.Length > free; free = ChunkBytes)
        {
            if (free > 0)
                _last.Write(bytes[..free]);
            bytes = bytes[free..];
            (_full ??= new Queue<PooledBuffer>()).Enqueue(_last);
            _last = PooledBuffer.Rent(ChunkBytes);
        }

        if (!bytes.IsEmpty)
            _last.Write(bytes);
    }

    /// <summary>Removes the first chunk, which the caller releases, or returns null if there is none.</summary>
    public PooledBuffer? Take()
    {
        if (_full is not null && _full.TryDequeue(out PooledBuffer? first))
            return first;
        (first, _last, _full) = (_last, null, null);
        if (keepsSmallChunk && _kept is null && first is { Capacity: MinChunkBytes })
            _kept = first.Retain();
        return first;
    }

    private PooledBuffer StartChunk(int length)
    {
        if (length > MinChunkBytes || _kept is not { } kept || !kept.TryClear())
            return PooledBuffer.Rent(Math.Clamp(length, MinChunkBytes, ChunkBytes));
        _kept = null;
        return kept;
    }
}
