namespace Grid.Storage.Eviction;

/// <summary>
/// Tracks when keys were last used and, for LFU, how often. A key has two cells in one <see cref="CellLine"/> of each table: one-byte era
/// labels, and four-bit counts. Cells are shared, so the lower value counts. Cells outlive evicted entries, so a popular key that returns
/// keeps its rank.
/// </summary>
/// <remarks>Only the shard's writer calls this type, except for <see cref="Touch"/>, where a race can at worst misdate an access.</remarks>
internal sealed class KeyUsageTracker
{
    /// <summary>The increment per access. It exceeds 1 so that counts can decay gradually and one recent access differs from none.</summary>
    public const int CountPerUse = 3;

    private const int MaxCount = 15;
    private const int CountsPerLine = 2 * CellLine.Bytes;

    /// <summary>A turnover is as many writes as there are entries.</summary>
    private const int ErasPerTurnover = 100;
    private const int TurnoversPerDecay = 4;

    /// <summary>Each era costs a part of a sweep, so <see cref="EndEra"/> lets an era last a millisecond for this much of the table.</summary>
    private const int TableBytesPerEraMs = 16 << 10;

    private readonly UseClock _clock;
    private readonly EraTable _eras;
    private readonly CellTable _labels;
    private readonly CellTable? _counts;
    private long _eraBeganAtWrites;
    private double _bytesToDecay;
    private bool _isEraUsed;

    /// <param name="policy">A policy other than <see cref="EvictionPolicy.None"/>.</param>
    /// <param name="entries">The number of existing entries, which all count as used now.</param>
    /// <param name="clock">The process's clock.</param>
    public KeyUsageTracker(EvictionPolicy policy, long entries, UseClock clock)
    {
        (Policy, _clock) = (policy, clock);
        _eras = new EraTable(clock.Next());
        _labels = new CellTable(entries);
        _counts = policy == EvictionPolicy.LeastFrequentlyUsed ? new CellTable(entries) : null;
    }

    public EvictionPolicy Policy { get; }

    /// <summary>The number of writes so far.</summary>
    public long Writes { get; private set; }

    /// <summary>The memory used, in bytes.</summary>
    public long Bytes => (long)EraTable.Bytes + _labels.Bytes + (_counts?.Bytes ?? 0);

    /// <summary>Records an access. Callable from any thread.</summary>
    public void Touch(ulong hash)
    {
        Span<byte> line = _labels.LineOf(hash);
        line[CellLine.Place(hash, 0, CellLine.Bytes)] = line[CellLine.Place(hash, 1, CellLine.Bytes)] = _eras.Current;
        if (!_isEraUsed)
            _isEraUsed = true;
        if (_counts is not null)
            Count(_counts.LineOf(hash), CellLine.Place(hash, 0, CountsPerLine), CellLine.Place(hash, 1, CountsPerLine));
    }

    /// <summary>Records a write.</summary>
    /// <param name="hash">The key's hash.</param>
    /// <param name="entries">The current number of entries.</param>
    public void NoteWritten(ulong hash, long entries)
    {
        _labels.Fit(entries);
        _counts?.Fit(entries);
        Touch(hash);
        if ((++Writes - _eraBeganAtWrites) * ErasPerTurnover >= entries)
            BeginEra();
    }

    /// <summary>Dates the accesses so far. Until then, they count as happening now. Call this periodically.</summary>
    public void EndEra()
    {
        if (_isEraUsed && UseClock.ToMs(_clock.Now - _eras.BeganAt) >= _labels.Bytes / TableBytesPerEraMs)
            BeginEra();
    }

    /// <summary>Decays the counts, each by at least a quarter in <see cref="TurnoversPerDecay"/> turnovers of the whole keyspace.</summary>
    public void Decay(double turnovers)
    {
        if (_counts is null)
            return;
        _bytesToDecay = Math.Min(_bytesToDecay + (turnovers / TurnoversPerDecay * _counts.Bytes), _counts.Bytes);
        while (_bytesToDecay >= 1)
        {
            Span<byte> part = _counts.Sweep((int)_bytesToDecay);
            foreach (ref byte cell in part)
                cell = (byte)(((cell & MaxCount) * 3 / 4) | (((cell >> 4) * 3 / 4) << 4));
            _bytesToDecay -= part.Length;
        }
    }

    /// <summary>Returns the latest time at which a key can have been used.</summary>
    public long LastUseOf(ulong hash)
    {
        Span<byte> line = _labels.LineOf(hash);
        long ended = Math.Min(
            _eras.EndOf(line[CellLine.Place(hash, 0, CellLine.Bytes)]), _eras.EndOf(line[CellLine.Place(hash, 1, CellLine.Bytes)]));
        return ended == long.MaxValue ? _clock.Now + 1 : ended;
    }

    /// <summary>Returns a key's use count, or 0 if the policy does not count.</summary>
    public int CountOf(ulong hash)
    {
        if (_counts is null)
            return 0;
        Span<byte> line = _counts.LineOf(hash);
        return Math.Min(CountAt(line, CellLine.Place(hash, 0, CountsPerLine)), CountAt(line, CellLine.Place(hash, 1, CountsPerLine)));
    }

    /// <summary>Increments the lower count, and raises the other only to match it, because any excess belongs to another key.</summary>
    private static void Count(Span<byte> line, int place, int otherPlace)
    {
        int count = CountAt(line, place), other = CountAt(line, otherPlace);
        int now = Math.Min(Math.Min(count, other) + CountPerUse, MaxCount);
        if (count < now)
            SetCount(line, place, now);
        if (other < now)
            SetCount(line, otherPlace, now);
    }

    private static int CountAt(ReadOnlySpan<byte> line, int place) => (line[place >> 1] >> ((place & 1) * 4)) & MaxCount;

    private static void SetCount(Span<byte> line, int place, int count)
    {
        ref byte both = ref line[place >> 1];
        both = (byte)((place & 1) == 0 ? (both & ~MaxCount) | count : (both & MaxCount) | (count << 4));
    }

    private void BeginEra()
    {
        (_eraBeganAtWrites, _isEraUsed) = (Writes, false);
        _eras.Advance(_clock.Next());
        foreach (ref byte cell in _labels.Sweep(_labels.Bytes / EraTable.ErasPerSweep))
        {
            // An unconditional store could overwrite a concurrent access.
            byte label = cell, resolved = _eras.Resolve(label);
            if (resolved != label)
                cell = resolved;
        }
    }
}
