using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Grid.Formats.Buffers;

namespace Grid.Formats.Snapshots;

/// <summary>Collects bytes in pooled chunks of limited size, and reserves space for a header at the start of each.</summary>
internal sealed class ChunkSink(int chunkBytes, int headRoom) : IBufferWriter<byte>, IDisposable
{
    private readonly Queue<PooledBuffer> _full = new();
    private PooledBuffer? _current;

    /// <summary>The number of bytes that fit in the current chunk, or in a new one if there is none.</summary>
    public int FreeBytes => _current is null ? chunkBytes : headRoom + chunkBytes - _current.Length;

    public void Advance(int count) => _current!.Advance(count);

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        int room = Reserve(sizeHint);
        return _current!.GetSpan()[..room];
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        int room = Reserve(sizeHint);
        return _current!.GetMemory()[..room];
    }

    /// <summary>Completes the current chunk.</summary>
    public void EndChunk()
    {
        if (_current is { } chunk && chunk.Length > headRoom)
        {
            _full.Enqueue(chunk);
            _current = null;
        }
    }

    /// <summary>Removes the oldest complete chunk and transfers its ownership to the caller.</summary>
    public bool TryTake([NotNullWhen(true)] out PooledBuffer? chunk) => _full.TryDequeue(out chunk);

    public void Dispose()
    {
        _current?.Release();
        _current = null;
        while (_full.TryDequeue(out PooledBuffer? chunk))
            chunk.Release();
    }

    private int Reserve(int sizeHint)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(sizeHint, chunkBytes);
        int most = headRoom + chunkBytes;
        if (_current is not null && most - _current.Length < Math.Max(sizeHint, 1))
            EndChunk();
        if (_current is null)
        {
            _current = PooledBuffer.Rent(most);
            _current.GetSpan(headRoom)[..headRoom].Clear();
            _current.Advance(headRoom);
        }

        return most - _current.Length;
    }
}
