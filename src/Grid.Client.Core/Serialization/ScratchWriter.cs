using System.Buffers;
using Grid.Formats.Buffers;

namespace Grid.Client.Serialization;

/// <summary>A growable per-thread buffer in which keys and values are serialized before they are copied into a batch.</summary>
internal sealed class ScratchWriter : IBufferWriter<byte>
{
    private const int FirstBytes = 512;

    /// <summary>A larger array returns to the pool after each use.</summary>
    private const int MaxKeptBytes = 64 * 1024;

    [ThreadStatic]
    private static ScratchWriter? _mine;

    private byte[] _bytes = BytePool.Instance.Rent(FirstBytes);
    private bool _taken;

    public int Length { get; private set; }

    public ReadOnlyMemory<byte> Memory => _bytes.AsMemory(0, Length);

    /// <summary>Takes this thread's empty buffer. A reentrant call from a serializer gets a new one.</summary>
    public static ScratchWriter Take()
    {
        ScratchWriter writer = _mine ??= new();
        if (writer._taken)
            writer = new();
        writer._taken = true;
        writer.Length = 0;
        return writer;
    }

    /// <summary>Releases the buffer for reuse.</summary>
    public void Return()
    {
        _taken = false;
        if (_bytes.Length > MaxKeptBytes)
            Replace(FirstBytes, keptBytes: 0);
    }

    /// <summary>Removes the bytes after a length that the buffer had.</summary>
    public void Truncate(int length) => Length = length;

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, _bytes.Length - Length);
        Length += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureCapacity(sizeHint);
        return _bytes.AsMemory(Length);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureCapacity(sizeHint);
        return _bytes.AsSpan(Length);
    }

    private void EnsureCapacity(int sizeHint)
    {
        int needed = Math.Max(sizeHint, 1);
        if (_bytes.Length - Length < needed)
            Replace((int)Math.Min(Math.Max((long)Length + needed, 2L * _bytes.Length), Array.MaxLength), Length);
    }

    private void Replace(int capacity, int keptBytes)
    {
        byte[] previous = _bytes;
        _bytes = BytePool.Instance.Rent(capacity);
        previous.AsSpan(0, keptBytes).CopyTo(_bytes);
        BytePool.Instance.Return(previous);
    }
}
