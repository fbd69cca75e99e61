using Grid.Client.Compatibility;
using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>Decides what a reply or a transport fault means for a pending batch. Runs under the pipeline's lock.</summary>
internal sealed class ReplyHandler(
    PipelineState state, WriteParking parking, UnresolvedCommands unresolved, BulkProgress bulk, bool expectsStores)
{
    /// <summary>The reply size from which the shard may have skipped operations.</summary>
    private const int LongReplyBytes = 32 * 1024 * 1024;

    /// <summary>A send time that makes the pipeline stop waiting for a batch's earlier attempts.</summary>
    private const long LongAgo = long.MinValue / 2;

    /// <summary>Handles a reply. Returns true if it has the batch's results, which the caller must deliver.</summary>
    public bool OnReply(Batch batch, ReadOnlySpan<byte> reply)
    {
        ReplyHeader header;
        string message = "";
        try
        {
            header = ReplyHeader.Read(reply);
            if (header.Status == BatchStatus.Ok)
                KeepUnexecuted(batch, header, reply);
            else
                message = ReplyHeader.ReadMessage(reply);
        }
        catch (MalformedException e)
        {
            (header, message) = (new ReplyHeader(BatchStatus.Malformed, 0, 0, 0), e.Message);
            batch.IsUnknown = true;
        }

        if (header.Status == BatchStatus.Ok && batch.Settings.IsBulk && HasCompletedAny(batch))
            bulk.Renew();
        if (header.Status == BatchStatus.Ok)
            OnAnswered(batch);
        else if (header.Progress > 0)
            bulk.OnRunning(batch, header.Progress);
        else
            OnRejected(batch, header, new Trouble(header.Status, message, null));
        return header.Status == BatchStatus.Ok;
    }

    /// <summary>Handles an attempt that ended without a reply.</summary>
    public void OnFault(Batch batch, Exception fault, bool wasSent)
    {
        batch.IsUnknown |= wasSent && state.Epoch.Current != 0;
        batch.NeedsSend = batch.AttemptsOut == 0;
        if (fault is GridAccessDeniedException denial && batch.NeedsSend && !state.Epoch.IsOutcomeUnknown(batch))
            Deny(batch, denial);
        state.Pause(new Trouble(null, fault.Message, fault));
    }

    /// <summary>Fails the calls of a batch that was not sent, because the silos reject the client's login.</summary>
    private void Deny(Batch batch, GridAccessDeniedException denial)
    {
        foreach (ref BatchEntry entry in batch.Entries.AsSpan(0, batch.Count))
        {
            if (entry.Operation is not { IsOver: false } operation)
                continue;
            state.Fail(operation, entry.Index, Refusals.Repeat(denial));
            entry = default;
            state.Dispatcher.Calls.NoteAbandoned();
        }
    }

    private static bool HasCompletedAny(Batch answered) =>
        Array.FindIndex(answered.Entries, 0, answered.Count, static entry => !entry.IsWithdrawn) >= 0;

    /// <summary>Withdraws the operations of an answered batch that must be sent again.</summary>
    private void KeepUnexecuted(Batch batch, in ReplyHeader header, ReadOnlySpan<byte> reply)
    {
        if (header.Count != batch.Count)
            throw new MalformedException($"The reply has {header.Count} results for {batch.Count} operations.");
        if (reply.Length >= LongReplyBytes && batch.Count > 1)
            RequeueSkipped(batch, reply);
        if (header.RefusedForReplicas)
            parking.ParkRejected(batch, reply);
        else if (batch.Settings.Durability != Durability.Primary)
            parking.ResetBackoff();
    }

    private void OnAnswered(Batch batch)
    {
        unresolved.RemoveUnwanted(batch, unknown: true, Interest.Gone);
        state.Window.MarkAnswered(batch);

        // Early silo versions do not report a changed shard count, so check it after repeated rejections.
        if (state.Retry.Pauses > 1)
            state.Dispatcher.Cluster.ScheduleCheck(isSure: true);
        state.Retry.OnAnswered(state.Window.PendingCount > 0);

        // Only a backing store defers operations. The switch to its session waits for them, so it begins after they have ended.
        if (!expectsStores && !state.HasBatches && parking.TryEndDeferrals())
            state.Dispatcher.Rerouting.ScheduleStoreCheck();
        parking.RetryDeferredIfDue();
    }

    private void OnRejected(Batch batch, in ReplyHeader header, Trouble failureReason)
    {
        RetryState retry = state.Retry;
        switch (header.Status)
        {
            case BatchStatus.EpochChanged:
                batch.NeedsSend = true;
                if (!state.Epoch.TryBeginChange(header.Epoch, lineage: header.Argument, state.Dispatcher.Clock.NowMs))
                    state.Pause(failureReason);
                break;
            case BatchStatus.NotPrimary when batch.Sends == 1 && !retry.IsPaused:
                // The primary has just moved, so retry once without backoff. Send only the oldest batch until it is answered.
                batch.NeedsSend = true;
                (retry.Trouble, retry.IsProbing, retry.HasResends) = (failureReason, true, true);
                break;
            case BatchStatus.ShardCountChanged:
                batch.NeedsSend = true;
                state.Pause(failureReason);
                state.Dispatcher.Cluster.ScheduleCheck(isSure: true);
                break;
            case BatchStatus.NotPrimary or BatchStatus.Unavailable or BatchStatus.Overloaded:
                batch.NeedsSend = true;
                state.Pause(failureReason);
                break;
            case BatchStatus.ResendFrom when header.Argument >= 1 && header.Argument <= batch.Number:
                ResendFrom(header.Argument, batch);
                break;
            case BatchStatus.Indeterminate when batch.Entries[0].Operation is UnresolvedCommand.Lookup:
                // It is repeated later, so that it does not hold up the operations behind it.
                FailAll(batch, header.Status, failureReason.Message);
                break;
            case BatchStatus.ResendFrom or BatchStatus.Indeterminate:
                // The shard has passed this number or cannot confirm the outcome. Resend under a new number so that it deduplicates.
                (batch.IsUnknown, batch.LastSentMs) = (true, LongAgo);
                state.Epoch.BeginRenumbering();
                state.Pause(failureReason);
                break;
            default:
                FailAll(batch, header.Status, failureReason.Message);
                break;
        }
    }

    /// <summary>
    /// Schedules a resend: the shard is missing the batches from <paramref name="number"/> on and dropped <paramref name="rejected"/>.
    /// </summary>
    private void ResendFrom(long number, Batch rejected)
    {
        rejected.NeedsSend = true;
        long now = state.Dispatcher.Clock.NowMs;
        foreach (Batch batch in state.Window.Pending)
        {
            if (batch.Number < number || batch.Number >= rejected.Number || batch.IsInBacklog)
                continue;

            // A larger batch was probably overtaken on a slow link. If it was lost, an inquiry will show that.
            bool seemsLost = batch.Bytes <= OverdueBatches.MaxCheapBytes && now - batch.LastSentMs >= 4 * PipelineSettings.TickMs;
            batch.NeedsSend |= batch.AttemptsOut == 0 || seemsLost;
        }

        state.Pause(new Trouble(BatchStatus.ResendFrom, "batches were lost in transit", null));
    }

    /// <summary>
    /// Resends operations that the shard skipped as overloaded because the reply grew too large. An operation that conflicts with one in a
    /// later batch that has been sent is not resent and fails as overloaded.
    /// </summary>
    private void RequeueSkipped(Batch batch, ReadOnlySpan<byte> reply)
    {
        FootprintSet later = new();
        foreach (Batch sent in state.Window.After(batch))
            sent.AddTo(later);

        // The shard skips only the end of a batch, and gives no reason. An operation that it rejected before that stays rejected.
        int firstSkipped = 1;
        SpanReader results = new(reply[ReplyHeader.Length..]);
        for (int i = 0; i < batch.Count; i++)
        {
            if (OperationResult.Read(ref results) is not { Status: OperationStatus.Overloaded, HasValue: false })
                firstSkipped = i + 1;
        }

        Batch? copy = null;
        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
        {
            if (i < firstSkipped || batch.Entries[i] is not ({ IsOver: false } operation, int index))
                continue;
            if (later.HasLater(batch.FootprintAt(i, data), data.Number))
                continue;
            state.CopyTo(ref copy, operation, index, data);
            batch.Withdraw(i);
        }

        state.Requeue(copy, batch.Repeats, batch.MayBeApplied);
    }

    private void FailAll(Batch batch, BatchStatus status, string message)
    {
        bool unknown = state.Epoch.IsOutcomeUnknown(batch);
        foreach (ref readonly BatchEntry entry in batch.Entries.AsSpan(0, batch.Count))
        {
            if (entry.Operation is not { IsOver: false } operation)
                continue;
            GridException error = unknown && operation.IsWrite
                ? PipelineErrors.Undecidable(operation, state.Shard, message, null)
                : PipelineErrors.NotUnderstood(operation, state.Shard, status, message);
            state.Fail(operation, entry.Index, error);
        }

        state.Abandon(batch);
    }
}
