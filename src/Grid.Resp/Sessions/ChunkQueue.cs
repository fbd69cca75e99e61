using Grid.Formats.Buffers;

namespace Grid.Resp.Sessions;

/// <summary>A queue of bytes in pooled chunks, so that a long one is never copied and gives its memory back as it is consumed.</summary>
/// <remarks>Not thread-safe. An empty queue holds no buffer.</remarks>
internal sealed class ChunkQueue
{
    public const int ChunkBytes = 1 << 20;

    private const int MinChunkBytes = 1024;

    private Queue<PooledBuffer>? _full;
    private PooledBuffer? _last;

    public bool IsEmpty => _last is null;

    public void Write(ReadOnlySpan<byte> bytes)
    {
        _last ??= PooledBuffer.Rent(Math.Clamp(bytes.Length, MinChunkBytes, ChunkBytes));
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
        return first;
    }
}
