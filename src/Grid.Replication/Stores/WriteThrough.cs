using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>The changes of a call that must be stored before it is decided. The call has locked their keys.</summary>
internal sealed class ThroughWrite(WriteThrough owner, CrossShardCall call, List<RowChange> changes)
{
    public WriteThrough Owner => owner;

    public CrossShardCall Call => call;

    public List<RowChange> Changes => changes;

    /// <summary>Whether the keys have marks that this write holds.</summary>
    public bool HasMarks { get; set; }

    /// <summary>Whether the rows may differ from the entries, because of an attempt for this write or an earlier one.</summary>
    public bool MayDiffer { get; set; }

    public bool HasEnded { get; set; }
}

/// <summary>Stores the changes of calls before they take effect. Concurrent calls share a batch.</summary>
/// <remarks>
/// The keys are marked first, while their entries still have the old state. If the call then does not commit, because of an error, a timeout
/// or a failover, <see cref="WriteBehind"/> stores that state, which undoes whatever the database has done.
/// </remarks>
internal sealed class WriteThrough(ShardStores stores, BackedShard backing) : IBatchSource
{
    private readonly List<ThroughWrite> _waiting = [];
    private readonly List<ThroughWrite> _inFlight = [];

    /// <summary>The entries whose marks are no longer needed.</summary>
    private readonly List<UnsavedEntry> _settled = [];
    private int _maxCalls = int.MaxValue;

    /// <summary>Whether <see cref="End"/> is ending the calls of its batch.</summary>
    private bool _isEnding;

    public void Add(CrossShardCall call, List<RowChange> changes)
    {
        _waiting.Add(call.StoreWrite = new ThroughWrite(this, call, changes));
        stores.Wake(isUrgent: true);
    }

    /// <summary>Returns whether a call holds the mark of a write up to a version, which its own failure would leave unsaved.</summary>
    public bool HasPending(ulong version) => _waiting.Concat(_inFlight)
        .SelectMany(static write => write.Changes)
        .Any(change => backing.Unsaved.Find(change.Key, KeyHash.Compute(change.Key))?.Oldest.Version <= version);

    public bool IsDue(Instant now) => _waiting.Count > 0;

    public void Fill(List<RowChange> changes, Instant now)
    {
        long bytes = 0;
        foreach (ThroughWrite write in _waiting)
        {
            bool isFull = changes.Count + write.Changes.Count > backing.Settings.MaxBatchSize || bytes >= WriteBehind.MaxBatchBytes;
            if (_inFlight.Count > 0 && (isFull || _inFlight.Count == _maxCalls))
                break;
            Mark(write);
            changes.AddRange(write.Changes);
            bytes += write.Changes.Sum(static change => (long)change.Key.Length + (change.Value?.Length ?? 0));
            _inFlight.Add(write);
        }

        _waiting.RemoveRange(0, _inFlight.Count);
    }

    public void End(SaveOutcome outcome, string error, Instant now)
    {
        bool isSplit = outcome == SaveOutcome.Rejected && _inFlight.Count > 1;
        _maxCalls = isSplit ? _inFlight.Count / 2 : (int)Math.Min(2L * _maxCalls, int.MaxValue);
        foreach (ThroughWrite write in _inFlight)
            write.MayDiffer |= outcome is not (SaveOutcome.Rejected or SaveOutcome.Unsent);
        _inFlight.RemoveAll(static write => write.HasEnded);
        _isEnding = true;
        if (isSplit || outcome == SaveOutcome.Fenced)
            _waiting.InsertRange(0, _inFlight);
        else
            _inFlight.ForEach(write => stores.Coordinator.OnStored(write.Call, FailureOf(outcome, error), now));
        _isEnding = false;
        _inFlight.Clear();
        backing.Behind.RemoveMarks(_settled);
        _settled.Clear();
    }

    /// <summary>Ends the calls that wait for a batch.</summary>
    public void FailWaiting(string error, Instant now)
    {
        foreach (ThroughWrite write in _waiting.ToArray())
            stores.Coordinator.OnStored(write.Call, FailureOf(SaveOutcome.TimedOut, error), now);
    }

    /// <summary>Releases the marks of a call that has ended for any reason.</summary>
    public void OnCallEnded(ThroughWrite write, bool isCommitted)
    {
        // Only the end of a batch removes marks. A call that ends at another time leaves them to be stored.
        bool isSettled = _isEnding && (isCommitted || !write.MayDiffer);
        if (!_isEnding)
            _waiting.Remove(write);
        write.HasEnded = true;
        foreach (RowChange change in write.HasMarks ? write.Changes : [])
        {
            // The mutation with the marks can have failed for lack of memory.
            if (backing.Unsaved.Find(change.Key, KeyHash.Compute(change.Key)) is not { } entry)
                continue;
            if (isSettled)
                _settled.Add(entry);
            else
                backing.Unsaved.Queue.AddLast(entry.Node);
        }

        stores.Wake(isUrgent: true);
    }

    /// <summary>Returns what a call gets for the outcome of its batch, which is null on success.</summary>
    public Obstacle? FailureOf(SaveOutcome outcome, string error) => outcome switch
    {
        SaveOutcome.Stored => null,
        SaveOutcome.Rejected =>
            Obstacle.Error($"{StoreErrorCodes.Rejected} the backing store of keyspace '{backing.Name}' rejected the write: {error}"),
        _ => Obstacle.Error(
            $"{StoreErrorCodes.Unavailable} the backing store of keyspace '{backing.Name}' did not confirm the write: {error}"),
    };

    private void Mark(ThroughWrite write)
    {
        foreach (RowChange change in write.HasMarks ? [] : write.Changes)
        {
            // A refresh could otherwise load a value that is then undone.
            ulong hash = KeyHash.Compute(change.Key);
            backing.Fetches.Void(change.Key, hash);
            if (backing.Unsaved.Find(change.Key, hash) is not { } earlier)
            {
                stores.Marks.AddMark(backing, change.Key, hash, hasWriter: true);
                continue;
            }

            UnsavedEntries.Detach(earlier);
            write.MayDiffer = true;
        }

        write.HasMarks = true;
    }
}
