using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Replication.Log;

/// <summary>One block of a <see cref="MutationLog"/>: consecutive mutations of one epoch.</summary>
internal sealed class LogChunk(ChunkMemory memory, long epoch, long firstOffset, long start)
{
    /// <summary>The number of mutations between two indexed positions.</summary>
    public const int MarkEvery = 16;

    private long _markOffset = firstOffset;
    private int _markPosition;
    private long _previousOffset = firstOffset;
    private int _previousPosition;
    private long _restOffset = firstOffset;
    private int _restPosition;
    private List<int>? _marks;

    /// <summary>The memory, or the default value if the chunk is evicted or dropped.</summary>
    public ChunkMemory Memory { get; set; } = memory;

    public ArraySegment<byte> Buffer => Memory.Buffer;

    public bool IsResident => Buffer.Array is not null;

    /// <summary>The chunk's location in the <see cref="LogArchive"/>.</summary>
    public ArchiveEntry Entry { get; set; }

    /// <summary>Whether a reader is waiting for the chunk to be loaded.</summary>
    public bool IsRequested { get; set; }

    /// <summary>Whether the latest reader has reached the chunk's end.</summary>
    public bool IsConsumed { get; set; }

    public long Epoch { get; } = epoch;

    public long FirstOffset { get; } = firstOffset;

    /// <summary>The total number of bytes appended to the log before this chunk.</summary>
    public long Start { get; set; } = start;

    public int Used { get; set; }

    public int Count { get; set; }

    public long LastOffset => FirstOffset + Count - 1;

    public void Release(PagePool? pages)
    {
        Memory.Return(pages);
        Memory = default;
        _marks = null;
    }

    public bool Contains(long offset) => offset >= FirstOffset && offset < FirstOffset + Count;

    /// <summary>
    /// Returns the byte position of <paramref name="offset"/>. A sequential reader continues from the last position, and one that follows
    /// it, as a primary's second link does, from the position before that. Others use the index.
    /// </summary>
    public int Seek(long offset)
    {
        if (offset == _previousOffset)
            return _previousPosition;
        long behindMark = offset - _markOffset;
        return behindMark is >= 0 and <= MarkEvery ? Walk(_markPosition, (int)behindMark) : PositionOf(offset);
    }

    /// <summary>
    /// Returns the mutations from <paramref name="offset"/> to the end. It has a position of its own, because its reader is far behind the
    /// others, and would scan mutations that have left the CPU's caches.
    /// </summary>
    public LogSlice ReadRest(long offset)
    {
        int start = offset == _restOffset ? _restPosition : PositionOf(offset);
        int count = (int)(FirstOffset + Count - offset);
        _restOffset = offset + count;
        _restPosition = Used;
        return new LogSlice { Epoch = Epoch, FirstOffset = offset, Count = count, Bytes = Buffer.AsSpan(start..Used) };
    }

    public void Remember(long offset, int position)
    {
        if (offset == _markOffset)
            return;
        _previousOffset = _markOffset;
        _previousPosition = _markPosition;
        _markOffset = offset;
        _markPosition = position;
    }

    /// <summary>Returns the byte position of <paramref name="offset"/>, using a sparse index that is built on demand.</summary>
    public int PositionOf(long offset)
    {
        int index = (int)(offset - FirstOffset);
        _marks ??= [0];
        while (_marks.Count <= index / MarkEvery)
            _marks.Add(Walk(_marks[^1], MarkEvery));
        return Walk(_marks[index / MarkEvery], index % MarkEvery);
    }

    /// <summary>Discards the indexed positions after a truncation.</summary>
    public void ForgetBeyond()
    {
        _markOffset = _previousOffset = _restOffset = FirstOffset;
        _markPosition = _previousPosition = _restPosition = 0;
        if (_marks is not null && _marks.Count > (Count / MarkEvery) + 1)
            _marks.RemoveRange((Count / MarkEvery) + 1, _marks.Count - (Count / MarkEvery) - 1);
    }

    private int Walk(int position, int count)
    {
        for (; count > 0; count--)
            position += Mutation.LengthOf(Buffer.AsSpan(position, Used - position));
        return position;
    }
}
