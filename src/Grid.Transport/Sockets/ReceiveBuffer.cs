using System.Buffers;
using Grid.Formats.Buffers;

namespace Grid.Transport.Sockets;

/// <summary>The received bytes that a reader has not consumed, in a chain of pooled arrays. Bytes never move. Not thread-safe.</summary>
internal sealed class ReceiveBuffer
{
    /// <summary>Holds what a busy client sends at once, so that the silo executes and answers it in one pass.</summary>
    private const int SegmentBytes = 128 * 1024;

    /// <summary>The size of further segments once this much is unconsumed. A pool keeps too few small ones for a large message.</summary>
    private const int LargeSegmentBytes = 1024 * 1024;

    /// <summary>Starts another segment rather than receiving into a small remainder.</summary>
    private const int MinSpaceBytes = 4 * 1024;

    private Segment? _first;
    private Segment? _last;
    private Segment? _spare;
    private int _start;

    /// <summary>Gets the bytes that are not consumed.</summary>
    public ReadOnlySequence<byte> Bytes => _first is null ? default : new(_first, _start, _last!, _last!.Length);

    /// <summary>Gets whether there are bytes that the reader has not examined.</summary>
    public bool HasUnexamined { get; private set; }

    /// <summary>Returns the space for the next bytes.</summary>
    public Memory<byte> GetSpace(int minBytes = MinSpaceBytes)
    {
        if (_last is null || _last.Array.Length - _last.Length < minBytes)
        {
            Segment next = _spare ?? new Segment();
            int size = _last is not null && Bytes.Length >= LargeSegmentBytes ? LargeSegmentBytes : SegmentBytes;
            next.Open(PoolOf(size).Rent(size), _last);
            (_first, _last, _spare) = (_first ?? next, next, null);
        }

        return _last.Array.AsMemory(_last.Length);
    }

    /// <summary>Adds bytes that were written to the space from <see cref="GetSpace"/>.</summary>
    public void Commit(int count)
    {
        _last!.Length += count;
        HasUnexamined |= count > 0;
    }

    /// <summary>Records how far the reader has come in <see cref="Bytes"/>, and frees the segments before the last that it has consumed.</summary>
    public void Advance(SequencePosition consumed, SequencePosition examined)
    {
        if (consumed.GetObject() is not Segment reached || examined.GetObject() is not Segment seen || _last is null)
            return;
        HasUnexamined = seen.RunningIndex + examined.GetInteger() < _last.RunningIndex + _last.Length;
        while (_first != reached)
            FreeFirst();
        _start = consumed.GetInteger();
        if (_first != _last && _start == reached.Length)
            FreeFirst();
    }

    /// <summary>Frees the memory if every byte is consumed. The space from <see cref="GetSpace"/> must not be in use.</summary>
    public void FreeIfEmpty()
    {
        if (_first is not null && _first == _last && _start == _first.Length)
            FreeFirst();
    }

    /// <summary>Discards all bytes. The space from <see cref="GetSpace"/> must not be in use.</summary>
    public void Clear()
    {
        while (_first is not null)
            FreeFirst();
        HasUnexamined = false;
    }

    /// <summary>Nearly every receive rents a small segment, which is too often for the lock of <see cref="BytePool"/>.</summary>
    private static ArrayPool<byte> PoolOf(int size) => size == SegmentBytes ? ArrayPool<byte>.Shared : BytePool.Instance;

    private void FreeFirst()
    {
        _spare = _first!;
        (_first, _start) = (_spare.Close(), 0);
        if (_first is null)
            _last = null;
    }

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        public byte[] Array { get; private set; } = [];

        public int Length { get; set; }

        public void Open(byte[] array, Segment? previous)
        {
            (Array, Memory, Length, RunningIndex) = (array, array, 0, 0);
            if (previous is null)
                return;
            RunningIndex = previous.RunningIndex + previous.Length;
            previous.Memory = previous.Array.AsMemory(0, previous.Length);
            previous.Next = this;
        }

        /// <summary>Returns the array to the pool, and returns the next segment.</summary>
        public Segment? Close()
        {
            Segment? next = (Segment?)Next;
            PoolOf(Array.Length).Return(Array);
            (Array, Memory, Next) = ([], default, null);
            return next;
        }
    }
}
