using Grid.Formats.Buffers;
using K4os.Compression.LZ4;

namespace Grid.Formats.Lz4;

/// <summary>
/// Holds the latest decoded block and, for linked blocks, the preceding 64 KiB. Its size depends on the data received, never on a size that
/// a header declares.
/// </summary>
internal sealed class Lz4Window(bool linked) : IDisposable
{
    private const int HistoryBytes = 64 << 10;

    private const int SmallBlockBytes = 16 << 10;

    // Holds several large blocks, so that the history is not moved for each one.
    private const int LargeWindowBytes = 256 << 10;

    // A block that expands by more may have to be decoded twice.
    private const int ExpectedRatio = 8;

    // A match of n bytes costs at least n / 255 bytes of input.
    private const int LargestRatio = 255;

    private byte[] _buffer = [];
    private int _end;

    /// <summary>The current size of the buffer.</summary>
    public int Capacity => _buffer.Length;

    /// <summary>Decodes a compressed block of at most <paramref name="blockBytesMax"/> bytes.</summary>
    /// <returns>False if the block is malformed or decodes to more than that.</returns>
    public bool TryDecode(ReadOnlySpan<byte> block, int blockBytesMax, out ReadOnlySpan<byte> decoded)
    {
        int room = (int)Math.Min(blockBytesMax, (long)block.Length * LargestRatio);
        int expected = (int)Math.Min(room, (long)block.Length * ExpectedRatio);
        bool isLarge = expected > SmallBlockBytes;
        MakeRoom(expected, isLarge);
        int available = Math.Min(room, _buffer.Length - _end);
        int length = Decode(block, available);
        if (length < 0 && available < room)
        {
            MakeRoom(room, isLarge);
            length = Decode(block, room);
        }

        if (length < 0)
        {
            decoded = default;
            return false;
        }

        decoded = Commit(length);
        return true;
    }

    /// <summary>Appends an uncompressed block.</summary>
    public ReadOnlySpan<byte> Store(ReadOnlySpan<byte> block)
    {
        MakeRoom(block.Length, isLarge: block.Length > SmallBlockBytes);
        BulkCopy.Copy(block, _buffer.AsSpan(_end));
        return Commit(block.Length);
    }

    /// <summary>Keeps only the history to which later blocks can refer.</summary>
    public void Shrink()
    {
        if (_buffer.Length <= HistoryBytes)
            return;
        int history = Math.Min(_end, HistoryBytes);
        byte[] smaller = BytePool.Instance.Rent(history);
        _buffer.AsSpan(_end - history, history).CopyTo(smaller);
        BytePool.Instance.Return(_buffer);
        _buffer = smaller;
        _end = history;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (_buffer.Length > 0)
            BytePool.Instance.Return(_buffer);
        _buffer = [];
        _end = 0;
    }

    private int Decode(ReadOnlySpan<byte> block, int room)
    {
        int history = linked ? Math.Min(_end, HistoryBytes) : 0;
        return LZ4Codec.Decode(block, _buffer.AsSpan(_end, room), _buffer.AsSpan(_end - history, history));
    }

    private ReadOnlySpan<byte> Commit(int length)
    {
        ReadOnlySpan<byte> block = _buffer.AsSpan(_end, length);
        _end += length;
        return block;
    }

    private void MakeRoom(int room, bool isLarge)
    {
        if (!linked)
            _end = 0;
        if (_buffer.Length - _end >= room)
            return;

        int history = Math.Min(_end, HistoryBytes);
        ReadOnlySpan<byte> kept = _buffer.AsSpan(_end - history, history);
        int size = Math.Max(linked && isLarge ? LargeWindowBytes : SmallBlockBytes, history + room);
        if (_buffer.Length >= size)
        {
            kept.CopyTo(_buffer);
        }
        else
        {
            byte[] larger = BytePool.Instance.Rent(size);
            kept.CopyTo(larger);
            if (_buffer.Length > 0)
                BytePool.Instance.Return(_buffer);
            _buffer = larger;
        }

        _end = history;
    }
}
