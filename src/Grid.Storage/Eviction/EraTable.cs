namespace Grid.Storage.Eviction;

/// <summary>
/// Maps one-byte labels to periods of time, called eras. Old eras are merged so that an era's length stays a small fraction of its age,
/// however many eras there have been. A merge only makes a use appear more recent.
/// </summary>
/// <remarks>
/// Label 0 is the time before the table was created. The label of a merged era is reused after <see cref="ErasPerSweep"/> eras, and the
/// owner must replace it by <see cref="Resolve"/> in all cells within that time. Other threads may read only <see cref="Current"/>.
/// </remarks>
internal sealed class EraTable
{
    public const int ErasPerSweep = 64;
    public const int Bytes = Labels * (sizeof(long) + 3);

    private const int Labels = 256;

    /// <summary>Leaves labels for the current era and for a sweep, which repeats a few parts when its table grows.</summary>
    private const int MaxEnded = Labels - ErasPerSweep - 8;

    /// <summary>A merge considers every Nth era.</summary>
    private const int MergeStride = 8;

    private readonly long[] _endedAt = new long[Labels];
    private readonly byte[] _mergedInto = new byte[Labels];

    /// <summary>The eras that have ended and are not merged, oldest first.</summary>
    private readonly List<byte> _ended = new(MaxEnded + 1) { 0 };
    private readonly Queue<byte> _free = new(Labels);
    private int _mergeOffset;

    /// <param name="now">The time at which the first era begins.</param>
    public EraTable(long now)
    {
        _endedAt[0] = now;
        for (int label = 1; label < Labels; label++)
            _free.Enqueue((byte)label);
        Begin();
    }

    /// <summary>The label of the current era.</summary>
    public byte Current { get; private set; }

    /// <summary>The time at which the current era began.</summary>
    public long BeganAt => _endedAt[_ended[^1]];

    /// <summary>Returns the label of the era that now contains an era.</summary>
    public byte Resolve(byte label)
    {
        while (_mergedInto[label] != label)
            label = _mergedInto[label];
        return label;
    }

    /// <summary>Returns the end of an era, or <see cref="long.MaxValue"/> for the current one.</summary>
    public long EndOf(byte label) => _endedAt[Resolve(label)];

    /// <summary>Ends the current era and begins the next.</summary>
    public void Advance(long now)
    {
        _endedAt[Current] = now;
        _ended.Add(Current);
        if (_ended.Count > MaxEnded)
            Merge(now);
        Begin();
    }

    private void Begin()
    {
        byte label = _free.Dequeue();
        (_mergedInto[label], _endedAt[label]) = (label, long.MaxValue);
        Current = label;
    }

    /// <summary>Merges an era into its successor, where the result is shortest in relation to its age.</summary>
    private void Merge(long now)
    {
        (int best, double leastError) = (0, double.MaxValue);
        _mergeOffset = (_mergeOffset + 1) % MergeStride;
        for (int i = 1 + _mergeOffset; i < _ended.Count - 1; i += MergeStride)
        {
            long end = _endedAt[_ended[i + 1]];
            double error = (double)(end - _endedAt[_ended[i - 1]]) / (now - end + 1);
            if (error < leastError)
                (best, leastError) = (i, error);
        }

        _mergedInto[_ended[best]] = _ended[best + 1];
        _free.Enqueue(_ended[best]);
        _ended.RemoveAt(best);
    }
}
