using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>Collects the reads that a replica has answered, so that its primary counts them in the statistics and for eviction.</summary>
/// <remarks>Thread-safe. src/docs/reference/formats.md describes the encoding.</remarks>
internal sealed class ReadReport
{
    public const int MaxUses = 4096;

    /// <summary>A larger set is not kept for the next report.</summary>
    private const int MaxRetainedUses = 256;

    private readonly Lock _lock = new();
    private HashSet<(int Keyspace, ulong Hash)> _uses = [];
    private volatile bool _hasReads;

    /// <summary>Adds a replica's report to the primary's store. The caller must hold the copy's lock.</summary>
    /// <exception cref="MalformedException">The report is corrupt.</exception>
    public static void Apply(ReadOnlySpan<byte> report, ShardStore store)
    {
        SpanReader reader = new(report);
        for (int left = reader.ReadVarInt(); left > 0; left--)
        {
            Keyspace? used = store.Find(reader.ReadVarInt());
            ulong hash = reader.ReadUInt64();
            used?.Touch(hash);
        }

        while (reader.Remaining > 0)
        {
            Keyspace? read = store.Find(reader.ReadVarInt());
            long hits = reader.ReadVarLong();
            long misses = reader.ReadVarLong();
            read?.SharedReads.Add(hits, misses);
        }
    }

    /// <summary>Records that a keyspace's counters have changed. Most calls write no shared memory.</summary>
    public void NoteRead()
    {
        if (!_hasReads)
            _hasReads = true;
    }

    /// <summary>Records the use of a key. Returns false if the report is full.</summary>
    public bool TryNoteUse(int keyspace, ulong hash)
    {
        lock (_lock)
            return _uses.Contains((keyspace, hash)) || (_uses.Count < MaxUses && _uses.Add((keyspace, hash)));
    }

    /// <summary>Encodes and resets the report, or returns null if nothing was read. The caller must hold the copy's lock.</summary>
    public byte[]? Take(ShardStore store)
    {
        if (!_hasReads)
            return null;
        _hasReads = false;
        PooledBuffer report = PooledBuffer.Rent(256);
        WriteUses(report);
        foreach (Keyspace keyspace in store.Keyspaces)
        {
            (long hits, long misses) = keyspace.SharedReads.Take();
            if (hits + misses == 0)
                continue;

            // A read is counted after it is noted, so a late count needs one more report.
            _hasReads = true;
            report.WriteVarInt(keyspace.Id);
            report.WriteVarLong(hits);
            report.WriteVarLong(misses);
        }

        byte[] bytes = report.Span.ToArray();
        report.Release();
        return bytes;
    }

    private void WriteUses(PooledBuffer report)
    {
        lock (_lock)
        {
            report.WriteVarInt(_uses.Count);
            foreach ((int keyspace, ulong hash) in _uses)
            {
                report.WriteVarInt(keyspace);
                report.WriteUInt64(hash);
            }

            if (_uses.Count > MaxRetainedUses)
                _uses = [];
            else
                _uses.Clear();
        }
    }
}
