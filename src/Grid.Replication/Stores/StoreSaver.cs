using Grid.Formats;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Stores;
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
    void Fill(StoreBatch batch, Instant now);

    /// <summary>Ends the batch that <see cref="Fill"/> began.</summary>
    void End(SaveResult result, Instant now);

    /// <summary>Logs the effect of the ended batch on its marks. Returns false if that must be repeated before the next batch.</summary>
    bool TrySettle();

    /// <summary>Takes over an entry that the previous primary had in flight, as if <see cref="Fill"/> had added it.</summary>
    void Adopt(UnsavedEntry entry);
}

/// <summary>Sends one shard's batches for a keyspace to its store, one at a time and with ascending fences.</summary>
/// <remarks>
/// A batch leaves only when the log up to its fence record is committed and on the disks, and the lease is held. The database is therefore
/// never ahead of what a later primary knows, and that primary finds both the marks of the batch and an epoch to exceed. A batch whose
/// outcome is unknown is sealed before the next one, unless storing it twice is harmless.
/// </remarks>
internal sealed class StoreSaver(ShardStores stores, BackedShard backing)
{
    /// <summary>From this many in a row, a refused fence counts as a failure. Another cluster is then using the same table.</summary>
    private const int MaxRefusedFences = 3;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(50, 2000);

    private StoreBatch? _batch;
    private IBatchSource? _source;

    /// <summary>The batch that needs a seal, or null.</summary>
    private StoreBatch? _inDoubt;
    private StoreFenceRecord _fences = stores.Marks.ReadFence(backing.Name);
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
    /// Whether the latest seal has timed out and the next one is in flight, so that a new call would probably time out too.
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

    /// <summary>Takes over the batch that the previous primary had in flight. The marks must be queued.</summary>
    public void Restore()
    {
        foreach (UnsavedEntry entry in backing.Unsaved.Queue.ToArray())
        {
            if (entry.History is not { Steps: [var step, ..] } history || history.Sent == default || history.Sent != _fences.Sent)
                continue;
            _inDoubt ??= CreateBatch(_fences.Sent, []);
            _inDoubt.Changes.Add(new RowChange(entry.Key, step.Value));
            _source = history.IsWriteThrough ? backing.Through : backing.Behind;
            UnsavedEntries.Detach(entry);
            _source.Adopt(entry);
        }
    }

    /// <summary>Acts on the outcome of the batch in flight, if it has one.</summary>
    public void Conclude(Instant now)
    {
        if (!_hasOutcome)
            return;
        StoreBatch batch = _batch!;
        _batch = null;
        _hasOutcome = false;
        _refusedEpoch = Math.Min(Math.Max(_refusedEpoch, batch.Result.StoredEpoch), long.MaxValue / 2);
        if (_inDoubt is null)
            ConcludeBatch(batch, now);
        else
            ConcludeSeal(batch, now);
        if (batch.FindFenceProblem() is not { } problem)
            return;
        backing.NoteError(problem, now);
        backing.Stale.AddAll(now);
    }

    /// <summary>Begins the next batch if one is due. Calls and marked entries take turns, and only the entries back off.</summary>
    public void Continue(Instant now)
    {
        if (!IsIdle || !backing.Settings.CanStore || _source?.TrySettle() is false)
            return;
        bool mayRetry = now.MonotonicMs >= _retryAtMs;
        if (_inDoubt is not null)
        {
            if (mayRetry || backing.Through.HasWaiting)
                BeginSeal(_inDoubt, now);
            return;
        }

        bool hasEntries = mayRetry && backing.Behind.IsDue(now);
        if (backing.Through.IsDue(now) && !(hasEntries && _source == backing.Through))
            Begin(backing.Through, now);
        else if (hasEntries)
            Begin(backing.Behind, now);
    }

    private void ConcludeBatch(StoreBatch batch, Instant now)
    {
        SaveResult result = batch.Result;
        _refusedFences = result.Outcome == SaveOutcome.Fenced ? _refusedFences + 1 : 0;

        // A refusal in the batch's own epoch can come from a retry within the store, after a commit.
        if (result.Outcome == SaveOutcome.Fenced && (_refusedFences >= MaxRefusedFences || result.StoredEpoch == batch.Fence.Epoch))
            result = result with { Outcome = SaveOutcome.Failed };
        if (result.Outcome is not (SaveOutcome.Stored or SaveOutcome.Fenced or SaveOutcome.Blocked))
            result = result with { Error = backing.NoteError(result.Error, now) };
        batch.Result = result;
        bool isRepeatable = _source == backing.Behind && backing.Settings.Rules is null;
        if (result.Outcome is SaveOutcome.Failed or SaveOutcome.TimedOut && !isRepeatable)
        {
            _inDoubt = batch;
            _number = batch.Fence.Seal.Number;
            _retryAtMs = now.MonotonicMs;
            return;
        }

        End(result, result.Outcome == SaveOutcome.Stored ? batch.Fence : null, now);
    }

    private void ConcludeSeal(StoreBatch seal, Instant now)
    {
        SaveResult result = seal.Result;
        _hasTimedOut = result.Outcome == SaveOutcome.TimedOut;
        if (result.Outcome is not (SaveOutcome.Stored or SaveOutcome.RolledBack or SaveOutcome.Unknown))
        {
            _retryAtMs = now.MonotonicMs + Backoff.GetDelayMs(++_failures);
            backing.Through.OnSealFailed(backing.NoteError(result.Error, now), now);
            return;
        }

        FencePosition? confirmed = result.Outcome switch
        {
            SaveOutcome.Stored => seal.Fence,
            SaveOutcome.RolledBack => seal.Fence.Seal,
            _ => null,
        };
        string cause = _inDoubt!.Result.Error;
        _inDoubt = null;
        End(result with { Error = cause }, confirmed, now);
    }

    private void End(SaveResult result, FencePosition? confirmed, Instant now)
    {
        if (result.Outcome is SaveOutcome.Stored or SaveOutcome.Rejected or SaveOutcome.Blocked or SaveOutcome.Locked)
            _failures = 0;
        else if (result.Outcome != SaveOutcome.Fenced)
            _retryAtMs = now.MonotonicMs + Backoff.GetDelayMs(++_failures);
        if (confirmed is not null)
        {
            // Without memory, the next batch logs it.
            _fences = _fences with { Confirmed = confirmed.Value };
            stores.Marks.AddFence(backing.Name, _fences);
            _ = stores.Marks.TryAppend();
        }

        _source!.End(result, now);
        _ = _source.TrySettle();
    }

    private StoreBatch CreateBatch(FencePosition fence, List<RowChange> changes, bool isSeal = false) =>
        new(backing.Name, Term.Copy.Shard, fence, changes)
        {
            IsSeal = isSeal,
            Known = _fences,
            Result = new SaveResult(SaveOutcome.Unsent, "the shard's copies did not confirm the batch"),
        };

    private void BeginSeal(StoreBatch inDoubt, Instant now)
    {
        _batch = CreateBatch(inDoubt.Fence, inDoubt.Changes, isSeal: true);
        SendWhenDurable(now);
    }

    private void Begin(IBatchSource source, Instant now)
    {
        // The clock puts a cluster that has lost or never had the record ahead of its predecessor, whose batches may still arrive.
        if (_epoch <= _refusedEpoch)
        {
            _epoch = Math.Max(Math.Max(_fences.Sent.Epoch, _refusedEpoch) + 1, now.ToWall(now.UnixMs));
            _number = 0;
        }

        _source = source;
        _batch = CreateBatch(new FencePosition(_epoch, ++_number), []);
        _fences = _fences with { Sent = _batch.Fence };
        source.Fill(_batch, now);
        stores.Marks.AddFence(backing.Name, _fences);
        if (stores.Marks.TryAppend())
        {
            SendWhenDurable(now);
            return;
        }

        _batch.Result = new SaveResult(SaveOutcome.Unsent, $"silo {Term.Copy.Name.Silo} has no memory left");
        OnEnded();
    }

    private void SendWhenDurable(Instant now)
    {
        PendingReply pending = new(this, PooledBuffer.Rent(1), Writes: false, NeedsReplicas: false, NeedsLease: true);
        if (stores.CanPersist)
            stores.Replies.ReplyWhenPersisted(pending, Term.LogEnd, now);
        else
            stores.Replies.ReplyWhenCommitted(pending, Term.LogEnd, now);
    }
}
