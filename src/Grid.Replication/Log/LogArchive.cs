namespace Grid.Replication.Log;

/// <summary>
/// Tracks which chunks of a backlog are in files instead of memory. An evicted chunk stays in the log, so archiving changes no position
/// and no limit. A reader that reaches one requests it and tries again later, so that it does not wait for the disk under the copy's lock.
/// </summary>
/// <remarks>All members require the copy's lock.</remarks>
/// <param name="log">The log.</param>
/// <param name="requested">Called under the lock when <see cref="NextRequested"/> has a new chunk.</param>
/// <param name="read">Reads a chunk from its file, for <see cref="LoadNow"/>.</param>
internal sealed class LogArchive(MutationLog log, Action requested, Func<LogChunk, ChunkMemory> read)
{
    /// <summary>How long readers wait for one chunk before they lose their positions.</summary>
    public const int LoadTimeoutMs = 10_000;

    /// <summary>How long a loaded chunk stays in memory if no reader finishes it.</summary>
    public const int KeepLoadedMs = 5000;

    /// <summary>The minimum time for which the mutations after an issued position stay in memory. A backup returns every second.</summary>
    public const int KeepIssuedMs = 1500;

    /// <summary>The bytes that are loaded ahead of a reader.</summary>
    public const int ReadAheadBytes = 512 << 10;

    /// <summary>The newest mutations stay in memory, for the readers that keep up.</summary>
    private const int MinResidentBytes = 32 << 10;

    private readonly Queue<LogChunk> _requested = new();
    private readonly List<(LogChunk Chunk, long AtMs)> _loaded = [];
    private long _nextOffset;
    private long? _waitingSinceMs;
    private long _nowMs;
    private long _periodEndsAtMs;
    private long _oldestIssued = long.MaxValue;
    private long _oldestIssuedBefore = long.MaxValue;

    /// <summary>The last offset of the chunks that never change again, and that may be evicted.</summary>
    public long SealedOffset { get; private set; }

    /// <summary>The size of the mutations that are only in files.</summary>
    public long EvictedBytes { get; private set; }

    /// <summary>Seals and returns the oldest chunk that is not archived, if it ends by <paramref name="lastOffset"/>.</summary>
    public LogChunk? SealNext(long lastOffset)
    {
        lastOffset = Math.Min(lastOffset, Math.Min(_oldestIssued, _oldestIssuedBefore));
        _nextOffset = Math.Max(_nextOffset, log.FirstOffset);
        while (log.Holds(_nextOffset))
        {
            LogChunk chunk = log.Find(_nextOffset);
            if (chunk.LastOffset > lastOffset || log.AppendedBytes - chunk.Start - chunk.Used < MinResidentBytes)
                break;
            SealedOffset = Math.Max(SealedOffset, chunk.LastOffset);
            if (chunk.Entry.File is null)
                return chunk;
            _nextOffset = chunk.LastOffset + 1;
        }

        return null;
    }

    /// <summary>Keeps the mutations after an offset in memory for this period of <see cref="KeepIssuedMs"/> and the next.</summary>
    public void OnPositionIssued(long offset) => _oldestIssued = Math.Min(_oldestIssued, offset);

    /// <summary>Evicts a sealed chunk that has been written, unless the log has dropped it meanwhile.</summary>
    public void OnStored(LogChunk chunk, ArchiveEntry entry)
    {
        chunk.Entry = entry;
        if (chunk.IsResident)
            Evict(chunk);
    }

    /// <summary>Makes <see cref="SealNext"/> start over, because the log has gained older chunks.</summary>
    public void Rewind() => _nextOffset = 0;

    /// <summary>Requests the evicted chunks from an offset of the log on, and returns whether that offset is in memory.</summary>
    public bool Request(long offset)
    {
        if (offset > SealedOffset)
            return true;
        LogChunk first = log.Find(offset);
        int before = _requested.Count;
        for (long next = offset, bytes = 0; next <= SealedOffset && bytes < ReadAheadBytes;)
        {
            LogChunk chunk = log.Find(next);
            chunk.IsConsumed = false;
            if (!chunk.IsResident && !chunk.IsRequested)
            {
                _requested.Enqueue(chunk);
                chunk.IsRequested = true;
            }

            next = chunk.LastOffset + 1;
            bytes += chunk.Used;
        }

        if (_requested.Count > before)
            requested();
        return first.IsResident;
    }

    /// <summary>Returns the chunk to load next, or null. Answer with <see cref="OnLoaded"/> or <see cref="DropThrough"/>.</summary>
    public LogChunk? NextRequested()
    {
        LogChunk? chunk;
        while (_requested.TryPeek(out chunk) && !chunk.IsRequested)
        {
            _requested.Dequeue();
            _waitingSinceMs = null;
        }

        return chunk;
    }

    /// <summary>Takes over the memory into which a requested chunk has been read.</summary>
    public void OnLoaded(LogChunk chunk, ChunkMemory memory)
    {
        if (!chunk.IsRequested)
        {
            memory.Return(log.Pages);
            return;
        }

        chunk.IsRequested = false;
        chunk.Memory = memory;
        CountEvicted(-chunk.Used);
        _loaded.Add((chunk, _nowMs));
    }

    /// <summary>Loads an evicted chunk on the calling thread, for a reader that cannot try again, and requests the next ones.</summary>
    /// <exception cref="IOException">The read failed. The log now starts after that chunk.</exception>
    public void LoadNow(LogChunk chunk)
    {
        Request(chunk.FirstOffset);
        OnLoaded(chunk, read(chunk));
    }

    /// <summary>Evicts the loaded chunks that a reader has finished or abandoned, and forgets old positions.</summary>
    public void AdvanceTo(long nowMs)
    {
        _nowMs = nowMs;
        if (nowMs >= _periodEndsAtMs)
        {
            _periodEndsAtMs = nowMs + KeepIssuedMs;
            _oldestIssuedBefore = _oldestIssued;
            _oldestIssued = long.MaxValue;
        }

        for (int i = _loaded.Count - 1; i >= 0; i--)
        {
            (LogChunk chunk, long loadedAtMs) = _loaded[i];
            if (chunk.IsResident && (chunk.IsConsumed || nowMs - loadedAtMs >= KeepLoadedMs))
                Evict(chunk);
            if (!chunk.IsResident)
                _loaded.RemoveAt(i);
        }
    }

    /// <summary>Drops the log up to an archived offset that cannot be read. Readers before it then get a sync or a notice.</summary>
    public void DropThrough(long offset)
    {
        if (log.Hold is { } hold && hold.After < offset)
            hold.End();
        log.DropBefore(offset + 1, bytesKept: 0);
    }

    /// <summary>Drops the archived part of the log if a request has timed out. Call this periodically while readers can be waiting.</summary>
    public void DropIfStalled(long nowMs)
    {
        if (NextRequested() is not null && nowMs - (_waitingSinceMs ??= nowMs) >= LoadTimeoutMs)
            DropThrough(SealedOffset);
    }

    /// <summary>Records that the log has dropped an evicted chunk.</summary>
    public void OnDropped(LogChunk chunk)
    {
        chunk.IsRequested = false;
        CountEvicted(-chunk.Used);
    }

    private void Evict(LogChunk chunk)
    {
        chunk.Release(log.Pages);
        CountEvicted(chunk.Used);
    }

    private void CountEvicted(long bytes)
    {
        EvictedBytes += bytes;
        log.Pages?.Memory.CountEvictedLogBytes(bytes);
    }
}
