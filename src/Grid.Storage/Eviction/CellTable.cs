namespace Grid.Storage.Eviction;

/// <summary>The lines of cells of a <see cref="KeyUsageTracker"/>, at four to eight bytes per entry.</summary>
/// <remarks>Only the shard's writer calls this type, except for <see cref="LineOf"/>.</remarks>
internal sealed class CellTable
{
    private const int MinBytes = 1 << 10;
    private const int MaxBytes = 1 << 30;
    private const int MinBytesPerEntry = 4;

    /// <summary>After a failed allocation, growth is retried when the entry count has grown by 1/PartsUntilRetry.</summary>
    private const int PartsUntilRetry = 8;

    private byte[] _cells;
    private int _swept;

    /// <summary>The entry count above which growth is retried after a failed allocation.</summary>
    private long _growsFrom;

    public CellTable(long entries)
    {
        int bytes = MinBytes;
        while (bytes < MaxBytes && bytes / MinBytesPerEntry < entries)
            bytes *= 2;
        _cells = new byte[bytes];
    }

    /// <summary>The size, which is a power of two.</summary>
    public int Bytes => _cells.Length;

    /// <summary>Returns a key's line. Callable from any thread.</summary>
    public Span<byte> LineOf(ulong hash) => CellLine.Of(hash, Volatile.Read(ref _cells));

    /// <summary>Returns the next bytes of a cyclic sweep. There are fewer at the end of the table.</summary>
    public Span<byte> Sweep(int bytes)
    {
        Span<byte> part = _cells.AsSpan(_swept, Math.Min(bytes, _cells.Length - _swept));
        _swept = (_swept + part.Length) % _cells.Length;
        return part;
    }

    /// <summary>Grows the table if necessary and if memory allows. Otherwise more keys share cells, which must not fail a write.</summary>
    public void Fit(long entries)
    {
        if (entries > _cells.Length / MinBytesPerEntry && entries > _growsFrom && _cells.Length < MaxBytes)
            TryGrow(entries);
    }

    /// <summary>Doubles the table by duplicating each line.</summary>
    private void TryGrow(long entries)
    {
        byte[] grown;
        try
        {
            grown = new byte[_cells.Length * 2];
        }
        catch (OutOfMemoryException)
        {
            _growsFrom = entries + (entries / PartsUntilRetry);
            return;
        }

        for (int from = 0; from < _cells.Length; from += CellLine.Bytes)
        {
            ReadOnlySpan<byte> line = _cells.AsSpan(from, CellLine.Bytes);
            line.CopyTo(grown.AsSpan(2 * from));
            line.CopyTo(grown.AsSpan((2 * from) + CellLine.Bytes));
        }

        // A line's two copies are adjacent, so the sweep resumes at the first copy of the line that it was in.
        _swept = (_swept & -CellLine.Bytes) * 2;
        Volatile.Write(ref _cells, grown);
    }
}
