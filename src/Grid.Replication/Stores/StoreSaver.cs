using Grid.Formats;
using Grid.Formats.Buffers;
using Grid.Replication.Primary;
using Grid.Replication.Time;

namespace Grid.Replication.Stores;

/// <summary>Provides the changes of a <see cref="StoreSaver"/>'s batches, and acts on their outcomes.</summary>
internal interface IBatchSource
{
    /// <summary>Returns whether the source wants a batch now.</summary>
    bool IsDue(Instant now);

    /// <summary>
    /// Adds the changes of the next batch, and adds to the <see cref="MarkLog"/> what must be durable before they are sent.
    /// </summary>
    void Fill(List<RowChange> changes, Instant now);

    /// <summary>Ends the batch that <see cref="Fill"/> began.</summary>
    void End(SaveOutcome outcome, string error, Instant now);
}

/// <summary>Sends one shard's batches for a keyspace to its store, one at a time and with ascending fences.</summary>
/// <remarks>
/// A batch leaves only when the log up to its fence record is committed and on the disks, and the lease is held. The database is therefore
/// never ahead of what a later primary knows, and that primary finds both the marks of the batch and an epoch to exceed.
/// </remarks>
internal sealed class StoreSaver(ShardStores stores, BackedShard backing)
{
    /// <summary>From this many in a row, a refused fence counts as a failure. Another cluster is then using the same table.</summary>
    private const int MaxRefusedFences = 3;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(50, 2000);

    private StoreBatch? _batch;
    private IBatchSource? _source;
    private bool _hasOutcome;
    private bool _hasTimedOut;
    private long _epoch;
    private long _number;
    private long _refusedEpoch;
    private int _refusedFences;
    private int _failures;
    private long _retryAtMs;

    public bool IsIdle => _batch is null;

    /// <summary>Whether there are unsaved entries, and the latest batch has failed for a reason other than its data.</summary>
    public bool IsFailing => _failures > 0 && backing.Unsaved.Count > 0;

    /// <summary>
    /// Whether the latest batch has timed out and the next one is in flight, so that a new call would probably time out too.
    /// </summary>
    public bool IsUnresponsive => _hasTimedOut && !IsIdle;

    private PrimaryTerm Term => stores.Term;

    /// <summary>
    /// Sends the batch, whose fence record is now durable. It may be called during a long call, so it leaves the store alone.
    /// </summary>
    /// <param name="placeholder">The buffer that has taken the place of a reply.</param>
    public void OnDurable(PooledBuffer placeholder)
    {
        placeholder.Release();
        stores.Gateway!.Save(_batch!);
    }

    /// <summary>Reports that the batch has its outcome, which is <see cref="SaveOutcome.Unsent"/> if its wait has failed.</summary>
    public void OnEnded()
    {
        _hasOutcome = true;
        stores.Wake(isUrgent: true);
    }

    /// <summary>Acts on the outcome of the batch in flight, if it has one.</summary>
    public void Conclude(Instant now)
    {
        if (!_hasOutcome)
            return;
        StoreBatch batch = _batch!;
        _batch = null;
        _hasOutcome = false;
        SaveOutcome outcome = Classify(batch);
        _hasTimedOut = outcome == SaveOutcome.TimedOut;
        string error = outcome is SaveOutcome.Stored or SaveOutcome.Fenced ? "" : backing.NoteError(batch.Error, now);
        if (outcome is SaveOutcome.Stored or SaveOutcome.Rejected)
            _failures = 0;
        else if (outcome != SaveOutcome.Fenced)
            _retryAtMs = now.MonotonicMs + Backoff.GetDelayMs(++_failures);
        _source!.End(outcome, error, now);

        // Otherwise a call could wait for two timeouts, and its caller would give up without the reason.
        if (_hasTimedOut)
            backing.Through.FailWaiting(error, now);
    }

    /// <summary>Begins the next batch if one is due. Calls and marked entries take turns, and only the entries back off.</summary>
    public void Continue(Instant now)
    {
        if (!IsIdle || !backing.Settings.CanStore)
            return;
        bool hasEntries = now.MonotonicMs >= _retryAtMs && backing.Behind.IsDue(now);
        if (backing.Through.IsDue(now) && !(hasEntries && _source == backing.Through))
            Begin(backing.Through, now);
        else if (hasEntries)
            Begin(backing.Behind, now);
    }

    private SaveOutcome Classify(StoreBatch batch)
    {
        if (batch.Outcome != SaveOutcome.Fenced)
        {
            _refusedFences = 0;
            return batch.Outcome;
        }

        _refusedEpoch = Math.Min(Math.Max(_refusedEpoch, batch.StoredEpoch), long.MaxValue / 2);
        return ++_refusedFences < MaxRefusedFences ? SaveOutcome.Fenced : SaveOutcome.Failed;
    }

    private void Begin(IBatchSource source, Instant now)
    {
        // The clock puts a cluster that has lost or never had the record ahead of its predecessor, whose batches may still arrive.
        if (_epoch <= _refusedEpoch)
        {
            _epoch = Math.Max(Math.Max(stores.Marks.ReadFence(backing.Name), _refusedEpoch) + 1, now.ToWall(now.UnixMs));
            _number = 0;
        }

        _source = source;
        _batch = new StoreBatch(backing.Name, Term.Copy.Shard, _epoch, ++_number, [])
        {
            Error = "the shard's copies did not confirm the batch",
        };
        if (!TryLog(source, _batch, now))
        {
            _batch.Error = $"silo {Term.Copy.Name.Silo} has no memory left";
            OnEnded();
            return;
        }

        PendingReply pending = new(this, PooledBuffer.Rent(1), Writes: false, NeedsReplicas: false, NeedsLease: true);
        if (stores.CanPersist)
            stores.Replies.ReplyWhenPersisted(pending, Term.LogEnd, now);
        else
            stores.Replies.ReplyWhenCommitted(pending, Term.LogEnd, now);
    }

    /// <summary>Fills a batch and logs its fence record. Returns false if there is no memory for either.</summary>
    private bool TryLog(IBatchSource source, StoreBatch batch, Instant now)
    {
        try
        {
            source.Fill(batch.Changes, now);
        }
        catch (OutOfMemoryException) when (source == backing.Behind)
        {
            // Only this source copies values, and it takes an entry only after its copy exists.
            return false;
        }

        stores.Marks.AddFence(backing.Name, _epoch);
        return stores.Marks.Append() != PrimaryTerm.NoMemory;
    }
}
