using Grid.Formats.Buffers;
using Grid.Formats.Journal;
using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Replication.Disk;

/// <summary>
/// Persists a silo's copies as one shared, segmented log and one checkpoint for each copy. It trails the in-memory logs without blocking
/// them: the writer collects new mutations under each copy's lock, appends them together, and then updates each copy's offsets.
/// </summary>
/// <remarks>
/// <para>
/// In each round, call <see cref="Take"/> for each copy under its lock and then <see cref="Write"/>, and repeat while
/// <see cref="HasMore"/>. Then call <see cref="Confirm"/> for each copy under its lock. For each shard in <see cref="WantBase"/>, write a
/// checkpoint with <see cref="BaseWriter"/> and pass it to <see cref="Begin"/>.
/// </para>
/// <para>A caller that must not wait for the disk uses <see cref="Append"/>, <see cref="BeginFlush"/> and <see cref="EndFlush"/>.</para>
/// <para>Not thread-safe unless stated otherwise. The files are described in src/docs/internals/persistence.md.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class CopyJournal : IDisposable
{
    private readonly IDiskFolder _folder;
    private readonly JournalOptions _options;
    private readonly Dictionary<int, JournalPlace> _places = [];

    /// <summary>The copies that the batch ends. They remain on disk until it is appended.</summary>
    private readonly Dictionary<int, JournalPlace> _ended = [];
    private readonly HashSet<int> _wanting = [];
    private readonly HashSet<int> _unfinished = [];
    private readonly JournalBatch _batch;
    private long _highestNumber;

    private CopyJournal(IDiskFolder folder, JournalOptions options, JournalContents contents)
    {
        _folder = folder;
        _options = options;
        _batch = new JournalBatch(options.Clock);
        _spare = new ReservedDiskSpace(folder, options.SpareBytes);
        _files = new JournalFiles(folder, contents);
        _named = contents.Segments.LastOrDefault();
        Found = contents.Copies;
        Damages = contents.Damages;
        LastMoment = contents.LastMoment;
        foreach (JournaledCopy found in Found)
            _places.Add(found.Shard, found.Place);
        Count();
    }

    /// <summary>The copies found when the journal was opened, at most one per shard. Each is kept until it is replaced or ended.</summary>
    public IReadOnlyList<JournaledCopy> Found { get; }

    /// <summary>The first problems (corrupt or missing data) found when the journal was opened, whether or not a copy lost data.</summary>
    public IReadOnlyList<string> Damages { get; }

    /// <summary>The clock readings at the previous process's last write, or null if none were recorded.</summary>
    public ClockMoment? LastMoment { get; }

    /// <summary>Whether a copy had more mutations than its last <see cref="Take"/> collected. If so, write and take again.</summary>
    public bool HasMore => _unfinished.Count > 0;

    /// <summary>Whether the batch must be written before taking from the next copy.</summary>
    public bool IsFull => _batch.Bytes >= _options.BatchBytes;

    /// <summary>Opens the journal in a folder. Its only change is to name a segment that a killed process had just started.</summary>
    /// <exception cref="JournalRefusedException">The folder belongs to another cluster or was written by a later release.</exception>
    /// <exception cref="IOException">The folder cannot be read. An unreadable part of a file is treated as corrupt instead.</exception>
    public static CopyJournal Open(IDiskFolder folder, JournalOptions options)
    {
        ArgumentNullException.ThrowIfNull(folder);
        ArgumentNullException.ThrowIfNull(options);
        JournalContents contents = JournalContents.Read(folder, options);
        if (contents.Segments is [.., JournalSegment last] && OpenSegment.TryRecover(folder, last, options.Cluster))
            contents = JournalContents.Read(folder, options);
        return new CopyJournal(folder, options, contents);
    }

    /// <summary>
    /// Adds a copy's new mutations to the batch. Call this under the copy's lock. A shard's first copy needs no checkpoint if its log
    /// starts at the first mutation. A loading copy is skipped.
    /// </summary>
    /// <returns>False if the copy needs a checkpoint first.</returns>
    public bool Take(ShardCopy copy)
    {
        ArgumentNullException.ThrowIfNull(copy);
        _unfinished.Remove(copy.Shard);
        if (copy.State != CopyState.Complete)
            return true;
        if (!_places.TryGetValue(copy.Shard, out JournalPlace? place) && copy.Log.FirstResidentOffset == 1)
        {
            Begin(copy, null);
            place = _places[copy.Shard];
        }

        // The journaled data of a different or flawed copy is replaced only by a complete checkpoint.
        if (place is not { Lacking: "" } || place.CopyId != copy.Name.CopyId)
            return Want(copy.Shard);

        long common = place.Taken.CommonEnd(copy);
        if (common < place.Taken.BaseOffset || common + 1 < copy.Log.FirstResidentOffset)
            return Want(copy.Shard);
        if (copy.Lineage != place.Lineage)
        {
            place.Lineage = copy.Lineage;
            AddState(place);
        }

        TakeMutations(copy, place, common);
        return true;
    }

    /// <summary>
    /// Updates a copy's <see cref="ShardCopy.Persisted"/>, excluding mutations truncated meanwhile. Call this under the copy's lock.
    /// </summary>
    public void Confirm(ShardCopy copy)
    {
        ArgumentNullException.ThrowIfNull(copy);
        if (_places.GetValueOrDefault(copy.Shard) is { OnDisk: { } flushed } place && place.CopyId == copy.Name.CopyId)
            copy.Persisted = flushed.CommonEnd(copy);
    }

    /// <summary>Like <see cref="Confirm"/>, for <see cref="ShardCopy.Written"/>.</summary>
    internal void ConfirmWritten(ShardCopy copy)
    {
        if (_places.GetValueOrDefault(copy.Shard) is { Appended: { } appended } place && place.CopyId == copy.Name.CopyId)
            copy.Written = appended.CommonEnd(copy);
    }

    /// <summary>Returns whether a copy had more mutations than its last <see cref="Take"/> collected, and forgets that.</summary>
    internal bool TakeUnfinished(int shard) => _unfinished.Remove(shard);

    /// <summary>
    /// Starts journaling a copy in place of the shard's previous one, or gives a copy a new checkpoint. Call this under the copy's lock.
    /// </summary>
    /// <param name="copy">The copy.</param>
    /// <param name="at">A checkpoint completed by <see cref="BaseWriter"/>, or null if the copy's log starts at the first mutation.</param>
    /// <exception cref="ArgumentException">The log does not continue from the checkpoint (<see cref="Fits"/>) or from the first
    /// mutation.</exception>
    public void Begin(ShardCopy copy, BaseFile? at)
    {
        ArgumentNullException.ThrowIfNull(copy);
        long offset = at?.Offset ?? 0;
        if (at is null ? copy.Log.FirstResidentOffset > 1 : !Fits(copy, at))
            throw new ArgumentException($"Shard {copy.Shard}: the log from {copy.Log.FirstResidentOffset} to {copy.Log.EndOffset} of copy {copy.Name.CopyId} does not continue from {at?.Name ?? "the first mutation"}.", nameof(at));
        JournalPlace? place = _places.GetValueOrDefault(copy.Shard);
        if (place is { Lacking: "" } && place.CopyId == copy.Name.CopyId)
        {
            place.Rebase(JournalPoint.Of(copy, at, offset, 0), Sequence);
        }
        else
        {
            // Skip a number, so that no record of the previous copy can appear to continue this one.
            _highestNumber = Math.Max(_highestNumber, _places.Count == 0 ? 0 : _places.Values.Max(static other => other.Taken.Number)) + 1;
            JournalPoint begin = JournalPoint.Of(copy, at, offset, _highestNumber);
            JournalPlace next = new(copy.Shard, copy.Name.CopyId, copy.Lineage, begin) { IsNew = true };
            next.BeginSegment(Sequence, offset);
            KeepEnded(place);
            _places[copy.Shard] = place = next;
        }

        if (at is not null)
            _files.AddCheckpoint(at.Name);
        _mayHaveUnneeded = true;
        place.LogBytes = 0;
        place.AwaitsCompaction = false;
        _wanting.Remove(copy.Shard);
        AddState(place);
    }

    /// <summary>
    /// Returns whether a copy can continue from a checkpoint, which requires all later mutations to be in its log or in the journal. A
    /// checkpoint older than the current one does not fit. Call this under the copy's lock.
    /// </summary>
    public bool Fits(ShardCopy copy, BaseFile at)
    {
        ArgumentNullException.ThrowIfNull(copy);
        ArgumentNullException.ThrowIfNull(at);
        (long begun, long taken) = _places.GetValueOrDefault(copy.Shard) is { Lacking: "" } place && place.CopyId == copy.Name.CopyId
            ? (place.Taken.BaseOffset, place.Taken.CommonEnd(copy))
            : (0, 0);
        return at.Shard == copy.Shard && at.CopyId == copy.Name.CopyId && at.Offset >= begun && at.Offset <= copy.Log.EndOffset
            && Math.Max(at.Offset, taken) + 1 >= copy.Log.FirstResidentOffset;
    }

    /// <summary>Stops journaling a copy. Its files are deleted at the next flush. Does nothing if the shard has a different copy.</summary>
    public void End(int shard, Guid copyId)
    {
        if (_places.GetValueOrDefault(shard) is not { } place || place.CopyId != copyId)
            return;
        _highestNumber = Math.Max(_highestNumber, place.Taken.Number);
        KeepEnded(place);
        _places.Remove(shard);
        _mayHaveUnneeded = true;
        _wanting.Remove(shard);
        JournalFrame.Write(_batch.Reserve(JournalFrame.HeadBytes), JournalRecordKind.Ended, shard, 0);
        _batch.Add(JournalFrame.HeadBytes);
    }

    /// <summary>Ends unrestorable copies that pin the oldest segments, because no checkpoint will ever release those segments.</summary>
    /// <returns>The shards of the ended copies.</returns>
    public IReadOnlyList<int> EndUnusable()
    {
        long held = LastExcessive();
        JournalPlace[] unusable = [.. Found.Where(found => !found.IsUsable && found.Place.FirstSegment <= held && _places.GetValueOrDefault(found.Shard) == found.Place).Select(static found => found.Place)];
        foreach (JournalPlace place in unusable)
            End(place.Shard, place.CopyId);
        return [.. unusable.Select(static place => place.Shard)];
    }

    /// <summary>
    /// Returns the shards that need a checkpoint, because their log is too long, pins the oldest segments, has a gap, or is being compacted.
    /// </summary>
    public IReadOnlyList<int> WantBase()
    {
        long held = LastExcessive();
        return [.. _places.Values.Where(NeedsBase).Select(static place => place.Shard).Union(_wanting).Order()];

        bool NeedsBase(JournalPlace place)
        {
            bool isLong = place.LogBytes > Math.Max(_options.CopyLogBytes, place.Taken.Base?.Bytes ?? 0);
            return place.Lacking.Length == 0 && (isLong || place.FirstSegment <= held || place.AwaitsCompaction);
        }
    }

    /// <summary>Returns whether a shard cannot be journaled until it has a new checkpoint.</summary>
    internal bool IsStuck(int shard) => _wanting.Contains(shard);

    /// <summary>Closes the files and frees the memory. Unflushed data is lost, as in a crash.</summary>
    public void Dispose()
    {
        _flush?.Previous?.Dispose();
        _open?.Dispose();
        _open = null;
        _batch.Dispose();
    }

    /// <summary>Returns the newest segment that must be deleted to meet the size limit, or -1 if there is none.</summary>
    private long LastExcessive()
    {
        // Deleting a segment can take a checkpoint of every copy. With a fixed limit, their cost per write would grow with the data.
        long excess = _files.SegmentBytes - Math.Max(_options.LogBytesMax, CheckpointBytes / 2);
        long last = -1;
        for (int i = 0; i < _files.Segments.Count && excess > 0; i++)
        {
            last = _files.Segments[i].Sequence;
            excess -= _files.Segments[i].Bytes;
        }

        return last;
    }

    private void KeepEnded(JournalPlace? place)
    {
        if (place is { IsNew: false })
            _ended.TryAdd(place.Shard, place);
    }

    private bool Want(int shard)
    {
        _wanting.Add(shard);
        return false;
    }

    private void TakeMutations(ShardCopy copy, JournalPlace place, long common)
    {
        JournalPoint taken = place.Taken;
        (long end, long number, long before) = (common, taken.Number, _batch.Bytes);
        while (end < copy.Log.EndOffset && _batch.Bytes - before < _options.TakeBytes)
        {
            LogSlice slice = copy.Log.ReadRestOfChunk(end + 1);
            MutationRun run = new(++number, slice.Epoch, slice.FirstOffset, slice.Count);
            _batch.Add(run.Write(_batch.Reserve(MutationRun.RecordBytesMax + slice.Bytes.Length), copy.Shard, slice.Bytes));
            end += slice.Count;
        }

        if (end == common && common < taken.End)
            _batch.Add(new MutationRun(++number, 0, common + 1, 0).Write(_batch.Reserve(MutationRun.RecordBytesMax), copy.Shard, []));
        if (end < copy.Log.EndOffset)
            _unfinished.Add(copy.Shard);
        GoOnHolding(copy.Log, end);
        place.LogBytes += _batch.Bytes - before;
        CopySeen seen = JournalPoint.SeenBy(copy, end);
        if (seen != taken.Seen)
            _batch.Add(seen.Write(_batch.Reserve(CopySeen.RecordBytesMax), copy.Shard, ++number));
        if (number == taken.Number)
            return;
        place.Taken = taken with { End = end, History = JournalPoint.HistoryUpTo(copy, end, taken.History), Number = number, Seen = seen };
        _changed.Add(place);
    }

    /// <summary>Advances or releases the log hold of a checkpoint as the journal takes the held mutations.</summary>
    private static void GoOnHolding(MutationLog log, long taken)
    {
        if (taken == log.EndOffset)
            log.Hold = null;
        else if (log.Hold is { } hold)
            hold.After = taken;
    }

    /// <summary>Adds a record with the copy's current state.</summary>
    private void AddState(JournalPlace place)
    {
        place.Taken = place.Taken with { Number = place.Taken.Number + 1 };
        _changed.Add(place);
        PooledBuffer record = PooledBuffer.Rent(4096);
        place.StateAt(place.Taken).Write(record, place.Shard);
        record.Span.CopyTo(_batch.Reserve(record.Length));
        _batch.Add(record.Length);
        record.Release();
    }
}
