using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Replication.Log;

/// <summary>A contiguous run of encoded mutations from one epoch.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly ref struct LogSlice
{
    /// <summary>The epoch in which the mutations were appended.</summary>
    public long Epoch { get; init; }

    /// <summary>The offset of the first mutation.</summary>
    public long FirstOffset { get; init; }

    /// <summary>The number of mutations, which can be 0.</summary>
    public int Count { get; init; }

    /// <summary>The encoded mutations, for <see cref="Mutation.Read"/>.</summary>
    public ReadOnlySpan<byte> Bytes { get; init; }
}

/// <summary>
/// The recent mutations of one copy, in order and without gaps. The backlog, the uncommitted tail and the mutations buffered during a load
/// share one structure, so nothing moves when a mutation commits or a replica becomes primary.
/// </summary>
/// <remarks>
/// Mutations are stored in chunks: blocks from the entries' page pool, or arrays for larger mutations. A chunk holds one epoch, and a
/// mutation never spans chunks. The owner limits the size with <see cref="DropBefore"/>. Not thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MutationLog : IDisposable
{
    private const int ChunkBytes = PagePool.BlockBytes;
    private const int MaxPrefetchedBytes = 2048;

    private readonly List<LogChunk> _chunks = [];

    /// <summary>The last chunk, or null if there is none or it was ended.</summary>
    private LogChunk? _last;
    private int _head;
    private long _appended;
    private int _lastFound;
    private LogHold? _hold;

    /// <summary>Creates an empty log whose first mutation follows <paramref name="startAfter"/>.</summary>
    public MutationLog(long startAfter)
    {
        FirstOffset = startAfter + 1;
        EndOffset = startAfter;
    }

    /// <summary>The offset of the oldest mutation, or <see cref="EndOffset"/> + 1 if the log is empty.</summary>
    public long FirstOffset { get; private set; }

    /// <summary>The offset of the newest mutation, or the offset that an empty log starts after.</summary>
    public long EndOffset { get; private set; }

    /// <summary>The total size of the mutations in bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>
    /// The earlier mutations that can be loaded on demand. Null if there are none or the log has since dropped mutations.
    /// </summary>
    internal IOlderMutations? Older { get; set; }

    /// <summary>Tracks the chunks that are in files, or null if all are in memory.</summary>
    internal LogArchive? Archive { get; set; }

    /// <summary>The offset from which mutations are in memory without a <see cref="TryLoad"/>.</summary>
    internal long FirstResidentOffset => Math.Max(FirstOffset, (Archive?.SealedOffset ?? 0) + 1);

    /// <summary>The part of <see cref="Bytes"/> that is in memory.</summary>
    internal long ResidentBytes => Bytes - (Archive?.EvictedBytes ?? 0);

    /// <summary>Set when mutations are appended, or null.</summary>
    internal ChangeSignal? Changes { get; set; }

    /// <summary>The total size of the mutations that were appended, including those that were dropped since.</summary>
    internal long AppendedBytes => _appended;

    /// <summary>The readers that may come back for the backlog.</summary>
    internal BacklogReaders Readers { get; } = new();

    /// <summary>The pool that provides and accounts for the log's memory, or null to use unaccounted arrays.</summary>
    internal PagePool? Pages { get; init; }

    /// <summary>The active hold on the log, or null. Set under the copy's lock and readable from any thread.</summary>
    internal LogHold? Hold
    {
        get => Volatile.Read(ref _hold) is { IsOver: false } hold ? hold : null;
        set => Volatile.Write(ref _hold, value);
    }

    /// <summary>
    /// Returns the size of the mutations from <paramref name="offset"/> on, or of the whole log if the offset precedes it.
    /// </summary>
    /// <remarks>
    /// The result must be exact, because it decides whether writes are rejected and links are closed, and mutation sizes in a chunk can
    /// differ widely. Each chunk is indexed once, after which a call scans at most <see cref="LogChunk.MarkEvery"/> mutations.
    /// Only an evicted chunk counts in full, and it has no uncommitted mutations.
    /// </remarks>
    public long BytesFrom(long offset)
    {
        if (offset > EndOffset)
            return 0;
        if (offset <= FirstOffset)
            return Bytes;
        LogChunk chunk = Find(offset);
        return _appended - chunk.Start - (chunk.IsResident ? chunk.PositionOf(offset) : 0);
    }

    /// <summary>Reserves space at the end for one mutation of at most <paramref name="lengthMax"/> bytes.</summary>
    public Span<byte> Reserve(long epoch, int lengthMax)
    {
        LogChunk? last = _last;
        if (last is null || last.Epoch != epoch || last.Buffer.Count - last.Used < lengthMax)
        {
            last = new LogChunk(ChunkMemory.Rent(Pages, lengthMax), epoch, EndOffset + 1, _appended);
            _chunks.Add(last);
            _last = last;
        }

        return last.Buffer.AsSpan(last.Used);
    }

    /// <summary>Makes the next mutation start a chunk, so that all earlier mutations can be dropped.</summary>
    internal void EndChunk() => _last = null;

    /// <summary>Like <see cref="EndChunk"/>, but only if the last chunk holds more than a block would.</summary>
    internal void EndLargeChunk()
    {
        if (_last?.Used > ChunkBytes)
            EndChunk();
    }

    /// <summary>Prefetches the space for the next mutations, which is rarely in the cache. Callable from any thread.</summary>
    internal void PrefetchEnd(int bytes)
    {
        if (_last is not { Used: var used } last)
            return;
        int wanted = Math.Min(Math.Min(bytes, MaxPrefetchedBytes), last.Buffer.Count - used);
        CacheHints.Prefetch(last.Buffer.AsSpan(used), (wanted / CacheHints.LineBytes) + 1);
    }

    /// <summary>Appends the mutation of <paramref name="length"/> bytes that was written to the space from <see cref="Reserve"/>.</summary>
    /// <returns>The mutation's offset.</returns>
    public long Commit(int length) => Commit(length, count: 1);

    /// <summary>Appends <paramref name="count"/> mutations that were written to the reserved space, and returns the last offset.</summary>
    internal long Commit(int length, int count)
    {
        LogChunk last = _last!;
        last.Used += length;
        last.Count += count;
        Bytes += length;
        _appended += length;
        Changes?.Set();
        return EndOffset += count;
    }

    /// <summary>Appends received mutations. The caller must have validated them.</summary>
    public void Append(in LogSlice slice)
    {
        if (slice.FirstOffset != EndOffset + 1)
            throw new InvalidOperationException($"The log ends at {EndOffset}; mutations from {slice.FirstOffset} on do not follow.");
        slice.Bytes.CopyTo(Reserve(slice.Epoch, slice.Bytes.Length));
        Commit(slice.Bytes.Length, slice.Count);
    }

    /// <summary>Advances an empty log past mutations without storing them.</summary>
    internal void Pass(in LogSlice slice)
    {
        if (slice.FirstOffset != EndOffset + 1 || FirstOffset != EndOffset + 1)
            throw new InvalidOperationException($"The log has {FirstOffset} to {EndOffset}; it cannot skip mutations from {slice.FirstOffset} on.");
        EndOffset += slice.Count;
        FirstOffset = EndOffset + 1;
    }

    /// <summary>
    /// Returns whether the log has every mutation from <paramref name="offset"/> on. For a restored copy, this loads the needed part of the
    /// backlog from disk.
    /// </summary>
    internal bool Reaches(long offset)
    {
        if (offset < FirstOffset && Older?.Read(offset, this) is { } older)
            PutInFront(older);
        return offset >= FirstOffset;
    }

    /// <summary>Returns whether the log holds the mutation at <paramref name="offset"/>.</summary>
    public bool Holds(long offset) => offset >= FirstOffset && offset <= EndOffset;

    /// <summary>Returns whether <see cref="Read"/> can read an offset without waiting for the disk, and requests it otherwise.</summary>
    internal bool TryLoad(long offset)
    {
        if (!Holds(offset))
            return false;
        Readers.NoteRead(offset);
        return Archive?.Request(offset) ?? true;
    }

    /// <summary>
    /// Reads mutations of one epoch from <paramref name="offset"/> on: at most <paramref name="bytesMax"/> bytes, but at least one
    /// mutation.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The log does not hold that offset.</exception>
    /// <exception cref="IOException">The offset is archived and unreadable. <see cref="TryLoad"/> avoids the disk.</exception>
    public LogSlice Read(long offset, int bytesMax, long lastOffset = long.MaxValue)
    {
        if (!Holds(offset))
            throw new ArgumentOutOfRangeException(nameof(offset), offset, $"The log holds {FirstOffset} to {EndOffset}.");
        Readers.NoteRead(offset);
        LogChunk chunk = Find(offset);
        if (!chunk.IsResident)
            Archive!.LoadNow(chunk);
        int start = chunk.Seek(offset);
        int end = start;
        int count = 0;
        int most = (int)Math.Min(chunk.FirstOffset + chunk.Count - offset, lastOffset - offset + 1);
        int all = most == chunk.FirstOffset + chunk.Count - offset ? chunk.Used : chunk.Seek(offset + most);
        if (all - start <= bytesMax)
        {
            end = all;
            count = most;
        }

        while (count < most)
        {
            int length = Mutation.LengthOf(chunk.Buffer.AsSpan(end, chunk.Used - end));
            if (count > 0 && end - start + length > bytesMax)
                break;
            end += length;
            count++;
        }

        chunk.Remember(offset + count, end);
        chunk.IsConsumed = end == chunk.Used;
        return new LogSlice { Epoch = chunk.Epoch, FirstOffset = offset, Count = count, Bytes = chunk.Buffer.AsSpan(start, end - start) };
    }

    /// <summary>Reads from a resident offset to the end of its chunk, for the journal.</summary>
    internal LogSlice ReadRestOfChunk(long offset)
    {
        Readers.NoteRead(offset);
        return Find(offset).ReadRest(offset);
    }

    /// <summary>
    /// Like <see cref="Read"/> without a size limit, but the bytes may continue after the slice's last mutation, whose end would take a
    /// scan to find. Call <see cref="NoteEnd"/> after reading the slice.
    /// </summary>
    internal LogSlice ReadOpenEnded(long offset, long lastOffset)
    {
        LogChunk chunk = Find(offset);
        int count = (int)Math.Min(chunk.FirstOffset + chunk.Count - offset, lastOffset - offset + 1);
        ReadOnlySpan<byte> bytes = chunk.Buffer.AsSpan(chunk.Seek(offset)..chunk.Used);
        return new LogSlice { Epoch = chunk.Epoch, FirstOffset = offset, Count = count, Bytes = bytes };
    }

    /// <summary>Records the size of an open-ended slice's mutations, so that reading on from there needs no scan.</summary>
    internal void NoteEnd(in LogSlice slice, int bytes)
    {
        LogChunk chunk = Find(slice.FirstOffset);
        chunk.Remember(slice.FirstOffset + slice.Count, chunk.Used - slice.Bytes.Length + bytes);
    }

    /// <summary>
    /// Drops the oldest chunks that end before <paramref name="offset"/> while the log exceeds <paramref name="bytesKept"/> bytes. Keeps
    /// the chunk that is being filled, and anything pinned by <see cref="Hold"/>.
    /// </summary>
    public void DropBefore(long offset, long bytesKept)
    {
        if (Bytes > bytesKept && Hold is { } hold && hold.After + 1 < offset)
        {
            if (BytesFrom(hold.After + 1) > hold.BytesMax)
                hold.End();
            else
                offset = hold.After + 1;
        }

        while (_head < _chunks.Count && Bytes > bytesKept)
        {
            LogChunk oldest = _chunks[_head];
            long after = oldest.FirstOffset + oldest.Count;
            if (after > offset || oldest == _last)
                break;
            Bytes -= oldest.Used;
            FirstOffset = after;
            Free(oldest);
            _chunks[_head++] = null!;
            Older = null;
        }

        if (_head > 64 && _head * 2 > _chunks.Count)
        {
            _chunks.RemoveRange(0, _head);
            _head = 0;
        }
    }

    /// <summary>Removes the mutations after <paramref name="offset"/>.</summary>
    public void TruncateAfter(long offset)
    {
        if (offset >= EndOffset)
            return;
        ArgumentOutOfRangeException.ThrowIfLessThan(offset, FirstResidentOffset - 1);
        while (_chunks.Count > _head && _chunks[^1].FirstOffset > offset)
        {
            Bytes -= _chunks[^1].Used;
            _appended -= _chunks[^1].Used;
            Free(_chunks[^1]);
            _chunks.RemoveAt(_chunks.Count - 1);
        }

        ReopenLastChunk();
        if (_last is { } last)
        {
            int used = last.Seek(offset + 1);
            Bytes -= last.Used - used;
            _appended -= last.Used - used;
            last.Used = used;
            last.Count = (int)(offset + 1 - last.FirstOffset);
            last.ForgetBeyond();
        }

        EndOffset = offset;
        if (Hold is { } hold)
            hold.After = Math.Min(hold.After, offset);
    }

    /// <summary>Returns the chunks to their pools.</summary>
    public void Dispose()
    {
        for (int i = _head; i < _chunks.Count; i++)
            Free(_chunks[i]);
        _chunks.Clear();
        _last = null;
        _head = 0;
        Bytes = 0;
        FirstOffset = EndOffset + 1;
        Older = null;
        Archive = null;
    }

    /// <summary>Prepends the chunks of a log that ends where this one begins.</summary>
    private void PutInFront(MutationLog older)
    {
        long start = (_head < _chunks.Count ? _chunks[_head].Start : _appended) - older.Bytes;
        foreach (LogChunk chunk in older._chunks)
            chunk.Start += start;
        _chunks.RemoveRange(0, _head);
        _chunks.InsertRange(0, older._chunks);
        _head = _lastFound = 0;
        ReopenLastChunk();
        Archive?.Rewind();
        Bytes += older.Bytes;
        FirstOffset = older.FirstOffset;
        older._chunks.Clear();
        older._last = null;
    }

    private void ReopenLastChunk() =>
        _last = _chunks.Count > _head && _chunks[^1].FirstOffset > (Archive?.SealedOffset ?? 0) ? _chunks[^1] : null;

    private void Free(LogChunk chunk)
    {
        if (chunk.IsResident)
            chunk.Release(Pages);
        else
            Archive!.OnDropped(chunk);
    }

    /// <summary>Returns the chunk with an offset that the log holds.</summary>
    internal LogChunk Find(long offset) => _last is { } last && last.Contains(offset) ? last : Search(offset);

    private LogChunk Search(long offset)
    {
        for (int i = Math.Max(_lastFound, _head); i < Math.Min(_lastFound + 2, _chunks.Count); i++)
        {
            if (_chunks[i].Contains(offset))
                return _chunks[_lastFound = i];
        }

        int low = _head, high = _chunks.Count - 1;
        while (low < high)
        {
            int middle = (low + high + 1) >>> 1;
            if (_chunks[middle].FirstOffset <= offset)
                low = middle;
            else
                high = middle - 1;
        }

        return _chunks[_lastFound = low];
    }
}
