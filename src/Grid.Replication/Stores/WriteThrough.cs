using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Replication.Fetching;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Stores;

/// <summary>Stores the changes of calls before they take effect. Concurrent calls share a batch.</summary>
/// <remarks>
/// The keys are marked while their batch is in flight. If the database may have committed a call that is not decided, the row wins: the
/// entry is reloaded, and the call and its retries are indeterminate. An old value is never written back.
/// </remarks>
internal sealed class WriteThrough(ShardStores stores, BackedShard backing) : IBatchSource
{
    private const int LockedRetryMs = 50;

    private readonly List<ThroughWrite> _waiting = [];
    private readonly List<ThroughWrite> _inFlight = [];

    /// <summary>The result of an ended batch whose marks remain, or null.</summary>
    private SaveResult? _ended;
    private StoreBarrier? _barrier;
    private int _maxWrites = int.MaxValue;

    public ThroughMarks Marks { get; } = new(stores, backing);

    public bool HasWaiting => _waiting.Count > 0;

    /// <summary>Returns the result of a call that the database may have committed.</summary>
    public static Obstacle Indeterminate(string error) => Obstacle.Indeterminate($"its backing store did not confirm it: {error}");

    public void Add(CrossShardCall call)
    {
        ThroughWrite write = call.StoreWrite = new ThroughWrite(backing, call);
        if (backing.Settings.Rules is { DeletesCascade: true } && write.Changes.Exists(static change => change.Value is null))
            write.NeededBarrier = BarrierKind.Dependents;
        _waiting.Add(write);
        stores.Wake(isUrgent: true);
    }

    public void OnCallEnded(ThroughWrite write)
    {
        if (!write.IsInFlight)
            _waiting.Remove(write);
    }

    /// <summary>Returns the result of a call that the database has certainly not committed.</summary>
    public Obstacle Unavailable(string error) =>
        Obstacle.Error($"{StoreErrorCodes.Unavailable} the backing store of keyspace '{backing.Name}' did not store the write: {error}");

    public bool IsDue(Instant now)
    {
        ContinueBarriers(now);
        return _waiting.Exists(write => write.IsReady(now.MonotonicMs));
    }

    public void Adopt(UnsavedEntry entry) => Marks.Adopt(entry);

    public void Fill(StoreBatch batch, Instant now)
    {
        long bytes = 0;
        foreach (ThroughWrite write in _waiting.Where(write => write.IsReady(now.MonotonicMs)))
        {
            bytes += write.Bytes;
            bool isFull = Marks.Count + write.Changes.Count > backing.Settings.MaxBatchSize || bytes > WriteBehind.MaxBatchBytes;
            if (_inFlight is [var first, ..] && (isFull || _inFlight.Count == _maxWrites || first.IsSuspect || write.IsSuspect))
                break;
            write.Coalesce(stores.Term.Locks);
            write.IsInFlight = true;
            write.Calls.ForEach(static call => call.Batch.Writes = true);
            Marks.Add(write, batch.Fence);
            batch.Changes.AddRange(write.Changes);
            _inFlight.Add(write);
        }

        _waiting.RemoveAll(static write => write.IsInFlight);
    }

    public void End(SaveResult result, Instant now)
    {
        _ended = result;
        bool isCausedByRow = result.Outcome is SaveOutcome.Rejected or SaveOutcome.Blocked or SaveOutcome.Locked;
        bool isSplit = isCausedByRow && _inFlight.Count > 1;
        _maxWrites = isSplit ? _inFlight.Count / 2 : (int)Math.Min(2L * _maxWrites, int.MaxValue);
        if (result.Outcome == SaveOutcome.Stored)
            Decide(result.Rows, now);
        else if (result.Outcome == SaveOutcome.Unknown)
            Abandon(result.Error, now);
        else if (isSplit || result.Outcome == SaveOutcome.Fenced)
            Requeue(position: 0);
        else if (isCausedByRow)
            OnFailedAlone(_inFlight[0], result, now);
        else
            _inFlight.ForEach(write => Fail(write, Unavailable(result.Error), now));
        _inFlight.Clear();
    }

    /// <summary>Ends all calls, because the outcome of the latest batch cannot be determined now, and no other can follow it.</summary>
    public void OnSealFailed(string error, Instant now)
    {
        Abandon(error, now);
        foreach (ThroughWrite write in _waiting.ToArray())
            Fail(write, Unavailable(error), now);
    }

    public bool TrySettle()
    {
        if (_ended is { } result && Marks.TryRemove(result))
            _ended = null;
        return _ended is null;
    }

    /// <summary>Fails the writes of a barrier that has failed, and begins one barrier for all writes that need one.</summary>
    private void ContinueBarriers(Instant now)
    {
        if (_barrier is { HasEnded: false })
            return;
        foreach (ThroughWrite write in _barrier?.Error is null ? [] : _waiting.FindAll(write => write.Barrier == _barrier))
            Fail(write, Unavailable($"earlier writes of related rows must be stored first, but {_barrier!.Error}"), now);
        _barrier = _waiting.Max(static write => write.NeededBarrier) is { } kind ? new StoreBarrier(backing.Name, kind) : null;
        if (_barrier is null)
            return;
        foreach (ThroughWrite write in _waiting.Where(static write => write.NeededBarrier is not null))
        {
            write.NeededBarrier = null;
            write.Barrier = _barrier;
        }

        stores.Gateway!.Await(_barrier);
    }

    private void Decide(byte[]?[]? rows, Instant now)
    {
        int start = 0;
        foreach (ThroughWrite write in _inFlight)
        {
            if (rows is not null)
                write.UseRows(rows.AsSpan(start, write.Changes.Count));
            bool isDecided = true;
            foreach (CrossShardCall call in write.Calls)
                isDecided &= stores.Coordinator.TryDecideStored(call, now);
            if (!isDecided)
                Marks.SetInDoubt(start, write.Changes.Count);
            start += write.Changes.Count;
        }
    }

    private void Abandon(string error, Instant now)
    {
        Marks.SetInDoubt(0, Marks.Count);
        _inFlight.ForEach(write => Fail(write, Indeterminate(error), now));
        _inFlight.Clear();
    }

    private void Requeue(int position)
    {
        foreach (ThroughWrite write in _inFlight)
        {
            write.Separate();
            write.IsInFlight = false;
        }

        _waiting.InsertRange(position, _inFlight);
    }

    private void OnFailedAlone(ThroughWrite write, SaveResult result, Instant now)
    {
        CrossShardCall call = write.Calls[0];
        write.IsSuspect = true;
        if (result.Outcome == SaveOutcome.Locked && now.MonotonicMs - call.SinceMs >= backing.Settings.TimeoutMs)
        {
            Fail(write, Unavailable(result.Error), now);
            return;
        }

        // A barrier would wait for the locks that a call across shards holds.
        bool mayUnblock = result.Outcome == SaveOutcome.Blocked && write.Barrier?.Kind != BarrierKind.Related && call.View is null;
        if (mayUnblock || result.Outcome == SaveOutcome.Locked || write.Calls.Count > 1)
        {
            write.NeededBarrier = mayUnblock ? BarrierKind.Related : null;
            write.RetryAtMs = now.MonotonicMs + (result.Outcome == SaveOutcome.Locked ? LockedRetryMs : 0);
            Requeue(_waiting.Count);
            return;
        }

        string error = backing.NoteError(result.Error, now);
        Fail(write, Obstacle.Error(
            $"{StoreErrorCodes.Rejected} the backing store of keyspace '{backing.Name}' rejected the write: {error}"), now);

        // The cause can be a row that another application has changed, which the caller's retry must then see.
        foreach (RowChange change in backing.Settings.Rules is null ? [] : write.Changes)
            backing.Stale.Add(change.Key, now);
    }

    private void Fail(ThroughWrite write, Obstacle failure, Instant now) =>
        write.Calls.ForEach(call => stores.Coordinator.FailStored(call, failure, now));
}
