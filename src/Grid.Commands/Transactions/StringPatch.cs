using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Commands.Transactions;

/// <summary>
/// The changes of a transaction to a stored string. It holds copies of the changed blocks, so the cost of a read or write does not depend
/// on the length of the string or on the number of earlier writes.
/// </summary>
/// <remarks>Reusable and not thread-safe. Every call must pass a part of the same stored string.</remarks>
internal sealed class StringPatch
{
    public const int BlockBytes = 64;

    /// <summary>An upper bound on the size of a <see cref="StringPart"/> without its bytes.</summary>
    private const int PartOverheadBytes = 10;
    private const int MaxRetainedBlocks = 256;

    private readonly ReusableBuffer _blocks = new();
    private readonly ReusableBuffer _read = new();

    /// <summary>The position of each changed block in <see cref="_blocks"/>, by its number in the string.</summary>
    private Dictionary<int, int> _positions = [];

    /// <summary>The runs of blocks that are adjacent both in the string and in <see cref="_blocks"/>, in the order of the latter.</summary>
    private List<(int First, int Count)> _runs = [];

    /// <summary>The length of the string after the writes.</summary>
    public int Length { get; private set; }

    /// <summary>An upper bound on the size of the encoded patch.</summary>
    public long EncodedBytes => ((long)_positions.Count * BlockBytes) + ((long)_runs.Count * PartOverheadBytes);

    /// <summary>Returns the range of the blocks that a write changes.</summary>
    public static (int Start, int Length) BlocksOf(int offset, int count) =>
        (offset - (offset % BlockBytes), ((offset % BlockBytes) + count + BlockBytes - 1) / BlockBytes * BlockBytes);

    /// <summary>Overwrites bytes, and extends the string with zeros as needed.</summary>
    /// <param name="stored">The bytes that the stored string has in the range from <see cref="BlocksOf"/>.</param>
    /// <param name="storedLength">The length of the whole stored string.</param>
    /// <param name="offset">The offset of the write.</param>
    /// <param name="bytes">The new bytes.</param>
    public void Write(ReadOnlySpan<byte> stored, int storedLength, int offset, ReadOnlySpan<byte> bytes)
    {
        Length = Math.Max(Math.Max(Length, storedLength), offset + bytes.Length);
        int firstBlock = offset / BlockBytes;
        while (!bytes.IsEmpty)
        {
            (int block, int within) = Math.DivRem(offset, BlockBytes);
            int count = Math.Min(bytes.Length, BlockBytes - within);
            if (!_positions.TryGetValue(block, out int position))
                position = AddBlock(block, stored, (block - firstBlock) * BlockBytes);
            bytes[..count].CopyTo(_blocks.Buffer.WritableSpan[(position + within)..]);
            bytes = bytes[count..];
            offset += count;
        }
    }

    /// <summary>Returns a copy of a range within <see cref="Length"/>. It is valid until the next read.</summary>
    /// <param name="stored">The bytes that the stored string has in the range.</param>
    /// <param name="offset">The start of the range.</param>
    /// <param name="count">Its length.</param>
    public ReadOnlySpan<byte> Read(ReadOnlySpan<byte> stored, int offset, int count)
    {
        Span<byte> range = _read.Buffer.GetSpan(count)[..count];
        for (Span<byte> rest = range; !rest.IsEmpty;)
        {
            (int block, int within) = Math.DivRem(offset, BlockBytes);
            Span<byte> part = rest[..Math.Min(rest.Length, BlockBytes - within)];
            if (_positions.TryGetValue(block, out int position))
                _blocks.Buffer.Span.Slice(position + within, part.Length).CopyTo(part);
            else
                CopyPadded(stored, count - rest.Length, part);
            rest = rest[part.Length..];
            offset += part.Length;
        }

        return range;
    }

    /// <summary>Appends the <see cref="StringPart"/> records.</summary>
    public void Encode(PooledBuffer patch)
    {
        foreach ((int first, int count) in _runs)
        {
            int offset = first * BlockBytes;
            new StringPart(offset, _blocks.Buffer.Span.Slice(_positions[first], Math.Min(count * BlockBytes, Length - offset))).Write(patch);
        }
    }

    public void Clear(bool isReused)
    {
        if (_positions.Count > MaxRetainedBlocks)
            (_positions, _runs) = ([], []);
        _positions.Clear();
        _runs.Clear();
        _blocks.Clear(isReused);
        _read.Clear(isReused);
        Length = 0;
    }

    private static void CopyPadded(ReadOnlySpan<byte> stored, int offset, Span<byte> destination)
    {
        ReadOnlySpan<byte> present = stored[Math.Min(offset, stored.Length)..Math.Min(offset + destination.Length, stored.Length)];
        present.CopyTo(destination);
        destination[present.Length..].Clear();
    }

    private int AddBlock(int block, ReadOnlySpan<byte> stored, int offsetInStored)
    {
        int position = _positions[block] = _blocks.Buffer.Length;
        CopyPadded(stored, offsetInStored, _blocks.Buffer.GetSpan(BlockBytes)[..BlockBytes]);
        _blocks.Buffer.Advance(BlockBytes);
        if (_runs is [.., var (first, count)] && first + count == block)
            _runs[^1] = (first, count + 1);
        else
            _runs.Add((block, 1));
        return position;
    }
}
