using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Renumbers unanswered batches after an epoch change or when the shard no longer accepts their numbers.</summary>
internal partial class ShardPipeline
{
    private long _lineage;
    private long _lineageBefore;
    private long _lineageToCome;

    /// <summary>
    /// Returns whether the shard has a lineage that is new to this client, in which case its epoch may be lower than the known one. The
    /// previous lineage is ignored, because a primary deposed by an accepted data loss may still report it.
    /// </summary>
    private bool IsOtherData(long lineage) => lineage != 0 && _lineage != 0 && lineage != _lineage && lineage != _lineageBefore;

    private void NoteLineage()
    {
        if (_lineageToCome == _lineage)
            return;
        _lineageBefore = _lineage;
        _lineage = _lineageToCome;
    }

    /// <summary>
    /// Returns whether the batch may have been applied. Epoch 0 only queries the current epoch and never applies anything.
    /// </summary>
    private bool IsOutcomeUnknown(Batch batch) => batch.MayBeApplied || (_epoch != 0 && (batch.IsUnknown || batch.AttemptsOut > 0));

    /// <summary>Returns whether the batch was sent before, so the shard must check its operations for duplicates.</summary>
    protected virtual bool IsRepetition(Batch batch) => batch.Repeats || (_epoch != 0 && batch.Sends > 0);

    /// <summary>Returns a chain of batches to the unsent queue, ordered by operation number.</summary>
    protected virtual void PutBack(Batch first, Batch last)
    {
        Batch? before = null;
        for (Batch? batch = first; batch is not null;)
        {
            Batch? next = ReferenceEquals(batch, last) ? null : batch.Next;
            while ((before is null ? _head : before.Next) is { } there && there.FirstOperation < batch.FirstOperation)
                before = there;
            batch.Next = before is null ? _head : before.Next;
            if (before is null)
                _head = batch;
            else
                before.Next = batch;
            if (batch.Next is null)
                _tail = batch;
            before = batch;
            batch = next;
        }
    }

    /// <summary>Appends a chain of batches to the unsent queue.</summary>
    protected void PutLast(Batch first, Batch last)
    {
        if (_tail is null)
            _head = first;
        else
            _tail.Next = first;
        _tail = last;
    }

    /// <summary>
    /// Renumbers all unanswered batches, in the announced epoch or, if the shard no longer accepts a number, in the same epoch. First waits
    /// for the attempts in flight to complete or time out. After an epoch change the wait is short: those attempts may be lost, and the
    /// shard deduplicates the resent operations anyway.
    /// </summary>
    private void TryRenumberBatches(long now, ref CompletionRun? over)
    {
        if (_epochToCome == _epoch && _resumeAtMs > now)
            return;
        bool isLate = _epochToCome != _epoch && now - _epochHeardAtMs >= PipelineSettings.SettleMs;
        for (long n = _low; n < _next && !isLate; n++)
        {
            Batch batch = _window[n % _window.Length]!;
            if (!batch.IsDone && batch.AttemptsOut > 0 && now - batch.LastSentMs < _settings.ResendAfterMs)
                return;
        }

        KeyOrderTracker later = new();
        for (long n = _low; n < _next; n++)
        {
            if (_window[n % _window.Length] is { IsAnswered: true } batch)
                later.Add(batch);
        }

        Batch? first = null;
        Batch? last = null;
        for (long n = _low; n < _next; n++)
        {
            Batch batch = _window[n % _window.Length]!;
            if (batch.IsDone || Carry(batch, later, ref over) is not { } kept)
                continue;
            if (last is null)
                first = kept;
            else
                last.Next = kept;
            last = kept;
        }

        LeaveWindow();
        if (first is not null)
            PutBack(first, last!);
        if (_epochToCome != _epoch)
        {
            _low = _next = 1;
            NoteLineage();

            // The shard has a primary again, so the previous error no longer applies.
            _trouble = null;
        }

        _epoch = _epochToCome;
        _epochToCome = 0;
        _resumeAtMs = 0;
        _probing = false;
        _resending = false;
    }

    /// <summary>Returns the batch to send under the next number, or null if no call is waiting for it.</summary>
    private Batch? Carry(Batch batch, KeyOrderTracker later, ref CompletionRun? over)
    {
        batch.Repeats = IsRepetition(batch);
        if (!IsOutcomeUnknown(batch) && later.Last <= batch.FirstOperation)
            return batch;
        Batch? kept = Salvage(batch, later, ref over);
        _dispatcher.ReleaseLater(batch.Count, batch.Bytes);
        batch.IsDone = true;
        return kept;
    }

    private void LeaveWindow()
    {
        for (long n = _low; n < _next; n++)
        {
            Batch batch = _window[n % _window.Length]!;
            _window[n % _window.Length] = null;
            if (batch.IsDone)
            {
                EndUse(batch);
                continue;
            }

            // The batch stays intact, keeps the window's reference and gets a new number when it is sent.
            batch.Number = 0;
            batch.Sends = 0;
            batch.NeedsSend = batch.IsUnknown = false;
            batch.IsSealed = true;
        }

        _low = _next;
        _unanswered = 0;
    }

    /// <summary>
    /// Copies the pending operations to a new batch, because attempts may still use the old one. A write that precedes an answered
    /// operation that conflicts with it is only looked up. Such a read fails, because the shard does not remember reads.
    /// </summary>
    private Batch? Salvage(Batch batch, KeyOrderTracker later, ref CompletionRun? over)
    {
        Batch? kept = null;
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            (PendingOperation? operation, int index) = batch.Entries[i];
            if (operation is not { IsOver: false })
                continue;
            bool isBehind = later.HasLater(Footprint.Of(data));
            if (isBehind && !operation.IsWrite)
            {
                Fail(operation, index, PipelineErrors.Unrepeatable(operation, _shard, _trouble), ref over);
                continue;
            }

            if (isBehind)
                data.Flags |= OperationFlags.OnlyLookUp;
            Keep(ref kept, operation, index, data);
        }

        if (Seal(kept) is null)
            return null;
        kept!.Repeats = batch.Repeats;
        kept.MayBeApplied = IsOutcomeUnknown(batch);
        return kept;
    }

    private void Keep(ref Batch? kept, PendingOperation operation, int index, in Operation data)
    {
        kept ??= NewBatch(operation.Settings, BlobCapacityMin);
        kept.Add(operation, index, data);
    }

    private Batch? Seal(Batch? kept)
    {
        if (kept is null)
            return null;
        kept.IsSealed = true;
        _dispatcher.ReserveMore(kept.Count, kept.Bytes);
        return kept;
    }
}
