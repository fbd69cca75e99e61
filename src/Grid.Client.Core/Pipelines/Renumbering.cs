using Grid.Client.Operations;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>
/// Returns the pending batches to the queue after an epoch change, or when the shard no longer accepts their numbers. Runs under the
/// pipeline's lock.
/// </summary>
internal static class Renumbering
{
    /// <summary>
    /// Completes a renumbering that has begun, once the attempts in flight have completed or timed out. After an epoch change the wait is
    /// short: those attempts may be lost, and the shard deduplicates the resent operations anyway.
    /// </summary>
    public static void TryComplete(PipelineState state, long now)
    {
        (ShardEpoch epoch, SendWindow window) = (state.Epoch, state.Window);
        if (!epoch.IsChanging && state.Retry.IsPausedAt(now))
            return;
        if (!epoch.IsChangeOverdue(now) && window.HasAttemptAfter(now - state.Settings.ResendAfterMs))
            return;

        FootprintSet answered = window.AnsweredOperations();
        foreach (Batch batch in window.Pending)
        {
            batch.Repeats = epoch.IsRepetition(batch);
            bool changesScopes = batch.Repeats && batch.HasContext(OrderContext.Independent);
            if (!changesScopes && !epoch.IsOutcomeUnknown(batch) && answered.Last <= batch.FirstOperation)
                state.Queue.Insert(batch);
            else
                RequeueCopy(state, batch, answered);
        }

        window.Clear(restartsNumbers: epoch.IsChanging);

        // The shard has a primary again, so the previous error no longer applies.
        if (epoch.IsChanging)
            state.Retry.Trouble = null;
        epoch.EndRenumbering();
        state.Retry.OnRenumbered();
    }

    /// <summary>
    /// Copies the pending operations to a new batch, because attempts may still use the old one. An operation that precedes an
    /// answered one that conflicts with it is only looked up.
    /// </summary>
    private static void RequeueCopy(PipelineState state, Batch batch, FootprintSet answered)
    {
        Batch? copy = null;
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            if (batch.Entries[i] is not ({ IsOver: false } operation, int index))
                continue;
            if (answered.HasLater(batch.FootprintAt(i, data), data.Number))
                data.Flags |= OperationFlags.OnlyLookUp;

            // The shard checks any other retry against approximate sets of keys. A first attempt keeps its scope, so that later wide
            // calls wait for it, and their replies don't overtake those of its batch.
            if (operation.Order == OrderContext.Independent)
                data.Scope = OperationScope.Independent;
            state.CopyTo(ref copy, operation, index, data);
        }

        state.Requeue(copy, batch.Repeats, state.Epoch.IsOutcomeUnknown(batch));
        state.Supersede(batch);
    }
}
