using System.Buffers;
using System.Runtime.CompilerServices;
using Grid.Storage.Records;

namespace Grid.Storage.Index;

/// <summary>Enumerates a segment's slots in full hash order. Runs of equal tags are sorted as they are reached.</summary>
internal ref struct OrderedSlots(RecordHeap heap, Span<ulong> slots)
{
    private const int Ahead = 12;
    private const int ValuesAhead = 4;
    private readonly Span<ulong> _slots = slots;
    private ulong[]? _hashes;
    private int _at = -1;
    private int _runEnd;
    private int _runStart;

    /// <summary>The hash of the current entry.</summary>
    public ulong Hash { get; private set; }

    /// <summary>The address of the current entry's record.</summary>
    public readonly ulong Address => _slots[_at] & Segment.AddressMask;

    /// <summary>Advances to the next entry. Returns false at the end.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Next()
    {
        if (++_at >= _slots.Length)
            return false;
        if (_at + Ahead < _slots.Length)
            heap.Prefetch(_slots[_at + Ahead] & Segment.AddressMask);
        if (_at >= _runEnd)
        {
            (_runStart, _runEnd) = (_at, _at + 1);
            if (_runEnd < _slots.Length && Segment.TagOf(_slots[_runEnd]) == Segment.TagOf(_slots[_at]))
                SortRun();
        }

        Hash = _runEnd - _runStart == 1 ? HashOf(_slots[_at]) : _hashes![_at - _runStart];
        return true;
    }

    /// <summary>Prefetches the first records, which <see cref="Next"/> reaches too soon to prefetch.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly void PrefetchFirst()
    {
        foreach (ulong slot in _slots[..Math.Min(Ahead, _slots.Length)])
            heap.Prefetch(slot & Segment.AddressMask);
    }

    /// <summary>Prefetches the value of a later record, whose header has been prefetched. Call this after each step if values are read.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly void PrefetchValue()
    {
        if (_at + ValuesAhead < _slots.Length)
            heap.PrefetchRest(_slots[_at + ValuesAhead] & Segment.AddressMask);
    }

    /// <summary>Returns the rented array to the pool.</summary>
    public readonly void Dispose()
    {
        if (_hashes is not null)
            ArrayPool<ulong>.Shared.Return(_hashes);
    }

    /// <summary>Returns the hash of a slot's key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly ulong HashOf(ulong slot) => KeyHash.Compute(new Record(ref heap.At(slot & Segment.AddressMask)).Key);

    private void SortRun()
    {
        uint tag = Segment.TagOf(_slots[_at]);
        while (_runEnd < _slots.Length && Segment.TagOf(_slots[_runEnd]) == tag)
            _runEnd++;
        int length = _runEnd - _runStart;
        if (_hashes is null || _hashes.Length < length)
        {
            if (_hashes is not null)
                ArrayPool<ulong>.Shared.Return(_hashes);
            _hashes = ArrayPool<ulong>.Shared.Rent(Math.Max(length, 16));
        }

        Span<ulong> run = _slots[_runStart.._runEnd];
        for (int i = 0; i < length; i++)
            _hashes[i] = HashOf(run[i]);
        _hashes.AsSpan(0, length).Sort(run);
    }
}
