namespace Grid.Client.Pipelines;

/// <summary>Restarts the timeouts of a pipeline's bulk writes while its shard makes progress. Runs under the pipeline's lock.</summary>
/// <remarks>A write can take long for each key, for example with a unique index. Only a stall should then fail the call.</remarks>
internal sealed class BulkProgress(PipelineState state)
{
    /// <summary>The shortest interval between two visits of all batches.</summary>
    private const int IntervalMs = 100;

    private (long Epoch, long Progress) _reported;
    private long _nextRenewalMs = long.MinValue;

    /// <summary>Handles the shard's report that a batch is still running. The pipeline asks again without backoff.</summary>
    public void OnRunning(Batch batch, long progress)
    {
        batch.IsUnknown = true;
        batch.Sends = Math.Min(batch.Sends, 2);
        bool hasAdvanced = progress > batch.FirstOperation && (_reported.Epoch != state.Epoch.Current || progress > _reported.Progress);
        if (!hasAdvanced)
            return;
        _reported = (state.Epoch.Current, progress);
        Renew();
    }

    /// <summary>Restarts the timeouts of the pending bulk writes, including those that wait for earlier ones.</summary>
    public void Renew()
    {
        long now = state.Dispatcher.Clock.NowMs;
        if (now < _nextRenewalMs)
            return;
        _nextRenewalMs = now + IntervalMs;
        foreach (Batch sent in state.Window.Pending)
            Renew(sent, now);
        for (Batch? queued = state.Queue.Head; queued is not null; queued = queued.Next)
            Renew(queued, now);
    }

    private static void Renew(Batch batch, long now)
    {
        if (!batch.Settings.IsBulk)
            return;
        foreach (ref readonly BatchEntry entry in batch.Entries.AsSpan(0, batch.Count))
        {
            if (entry.Operation is { IsOver: false } call)
                call.DeadlineMs = now + call.Settings.TimeoutMs;
        }
    }
}
