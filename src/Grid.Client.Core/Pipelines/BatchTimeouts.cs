using Grid.Client.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Fails a pipeline's calls at their deadlines. Runs under its lock.</summary>
internal sealed class BatchTimeouts(PipelineState state, UnresolvedCommands unresolved)
{
    /// <summary>The time that fails every call, at shutdown.</summary>
    public const long Closing = long.MaxValue;

    public void Expire(long now)
    {
        ExpireWindow(now);
        ExpireQueue(now);
    }

    private void ExpireWindow(long now)
    {
        foreach (Batch batch in state.Window.Pending)
        {
            // A batch that awaits a resend is checked before its deadline, so that retries end when all of its calls are canceled.
            if ((batch.NeedsSend || batch.EarliestDeadlineMs <= now) && !Expire(batch, now, state.Epoch.IsOutcomeUnknown(batch)))
            {
                // The shard is not responding. Send one batch at a time until it does.
                state.Retry.IsProbing = true;
                state.Abandon(batch);
            }
        }
    }

    private void ExpireQueue(long now)
    {
        for (Batch? before = null, batch = state.Queue.Head, next; batch is not null; batch = next)
        {
            next = batch.Next;
            if ((batch.EarliestDeadlineMs > now && !batch.HasRecipients) || Expire(batch, now, batch.MayBeApplied))
            {
                before = batch;
                continue;
            }

            state.Queue.Remove(batch, before);
            state.Discard(batch);
        }
    }

    /// <summary>Fails the calls that have timed out. Returns false if no call is still waiting for the batch.</summary>
    private bool Expire(Batch batch, long now, bool unknown)
    {
        if (now != Closing)
            unresolved.RemoveUnwanted(batch, unknown);
        for (int i = 0; i < batch.Count; i++)
        {
            ref BatchEntry entry = ref batch.Entries[i];
            if (entry.Operation is not { IsOver: false } operation || operation.DeadlineMs > now)
                continue;
            if (now == Closing || !unknown || !unresolved.TryResolveLater(batch, i))
                state.Fail(operation, entry.Index, PipelineErrors.PastDeadline(operation, state.Shard, unknown, state.Retry.Trouble));
            entry = default;
            state.Dispatcher.Calls.NoteAbandoned();
        }

        return batch.RefreshDeadlines();
    }
}
