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

    // Holds several small blocks, so that the history is not moved for each one.
    private const int SmallestWindow = 256 << 10;

    // A match of n bytes costs at least n / 255 bytes of input.
    private const int LargestRatio = 255;

    private byte[] _buffer = [];
    private int _end;

    /// <summary>Decodes a compressed block of at most <paramref name="blockBytesMax"/> bytes.</summary>
    /// <returns>False if the block is malformed or decodes to more than that.</returns>
    public bool TryDecode(ReadOnlySpan<byte> block, int blockBytesMax, out ReadOnlySpan<byte> decoded)
    {
        int room = (int)Math.Min(blockBytesMax, (long)block.Length * LargestRatio);
        MakeRoom(room);
        int history = linked ? Math.Min(_end, HistoryBytes) : 0;
        int length = LZ4Codec.Decode(block, _buffer.AsSpan(_end, room), _buffer.AsSpan(_end - history, history));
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
        MakeRoom(block.Length);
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

    private ReadOnlySpan<byte> Commit(int length)
    {
        ReadOnlySpan<byte> block = _buffer.AsSpan(_end, length);
        _end += length;
        return block;
    }

    private void MakeRoom(int room)
    {
        if (!linked)
            _end = 0;
        if (_buffer.Length - _end >= room)
            return;

        int history = Math.Min(_end, HistoryBytes);
        ReadOnlySpan<byte> kept = _buffer.AsSpan(_end - history, history);
        if (_buffer.Length - HistoryBytes >= room)
        {
            kept.CopyTo(_buffer);
        }
        else
        {
            int size = linked ? Math.Max(SmallestWindow, HistoryBytes + room) : Math.Max(HistoryBytes, room);
            byte[] larger = BytePool.Instance.Rent(size);
            kept.CopyTo(larger);
            if (_buffer.Length > 0)
                BytePool.Instance.Return(_buffer);
            _buffer = larger;
        }

        _end = history;
    }
}
