using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Decides when a pipeline resends a batch that has no reply. Runs under the pipeline's lock.</summary>
/// <remarks>
/// A late reply usually means a slow link or shard, which a duplicate would slow down further. The pipeline therefore sends an
/// <see cref="Inquiry"/>, which follows the batch on its route, and resends only if the shard does not have the batch.
/// </remarks>
internal sealed class OverdueBatches(ShardPipeline pipeline, PipelineState state, BulkProgress bulk)
{
    /// <summary>The size up to which all pending batches fit into one packet, so that an inquiry would save nothing.</summary>
    public const int MaxCheapBytes = 1024;

    /// <summary>The delay before an inquiry without a final answer is repeated.</summary>
    private const int RepeatMs = 100;

    private long _nextInquiryMs = long.MinValue;

    /// <summary>The latest inquiry, if the shard did not have its batch.</summary>
    private Inquiry? _missed;

    private bool IsResendCheap
    {
        get
        {
            long bytes = 0;
            foreach (Batch batch in state.Window.Pending)
                bytes += batch.Bytes;
            return bytes <= MaxCheapBytes;
        }
    }

    /// <summary>Schedules the resends that are due, and asks about the oldest of the other overdue batches.</summary>
    public void Tick(long now)
    {
        foreach (Batch batch in state.Window.Pending)
        {
            if (batch.IsInBacklog)
                batch.LastSentMs = now;
            if (!IsOverdue(batch, now))
                continue;

            // Without an attempt in flight, the last one may have completed under an earlier batch number.
            if (batch.AttemptsOut == 0 || state.Epoch.Current == 0 || IsResendCheap)
                Resend(batch);
            else if (now >= _nextInquiryMs && !state.Epoch.IsRenumbering)
                Inquire(batch, now);
        }
    }

    /// <summary>Handles the reply to an inquiry, which is null if there was none.</summary>
    public void OnReply(Inquiry inquiry, ReplyHeader? reply)
    {
        if (FindBatch(inquiry) is not { } batch)
            return;
        long now = state.Dispatcher.Clock.NowMs;
        switch (reply)
        {
            case { Status: BatchStatus.Indeterminate } received:
                _missed = null;
                bulk.OnRunning(batch, received.Progress);
                return;
            case { Status: BatchStatus.EpochChanged } changed:
                state.Epoch.TryBeginChange(changed.Epoch, lineage: changed.Argument, now);
                break;
            case { Status: BatchStatus.ShardCountChanged }:
                state.Dispatcher.Cluster.ScheduleCheck(isSure: true);
                break;
            case { Status: BatchStatus.ResendFrom }:
                OnMissing(inquiry);
                break;
        }

        _nextInquiryMs = Math.Min(_nextInquiryMs, now + RepeatMs);
    }

    private bool IsOverdue(Batch batch, long now) =>
        !batch.NeedsSend && now - batch.LastSentMs >= (long)state.Settings.ResendAfterMs << Math.Clamp(batch.Sends - 2, 0, 4);

    private void Resend(Batch batch)
    {
        batch.NeedsSend = true;
        state.Retry.HasResends = true;
    }

    private void Inquire(Batch batch, long now)
    {
        _nextInquiryMs = now + state.Settings.ResendAfterMs;
        state.Dispatcher.Work.Queue(new Inquiry(pipeline, state.Dispatcher.Router, EmptyRequests.InquiryAbout(batch.Request.Span))
        {
            Subject = SubjectOf(batch),
            SentAtMs = now,
            FollowsMiss = _missed?.Subject == SubjectOf(batch),
        });
    }

    /// <summary>One miss is no proof, because an inquiry that arrives together with its batch can overtake it inside the silo.</summary>
    private void OnMissing(Inquiry inquiry)
    {
        _missed = inquiry;
        if (!inquiry.FollowsMiss)
            return;
        foreach (Batch batch in state.Window.Pending)
        {
            if (batch.Number >= inquiry.Subject.Number && IsOverdue(batch, inquiry.SentAtMs))
                Resend(batch);
        }
    }

    private Batch? FindBatch(Inquiry inquiry)
    {
        foreach (Batch batch in state.Window.Pending)
        {
            if (SubjectOf(batch) == inquiry.Subject)
                return batch;
        }

        return null;
    }

    private (long Epoch, long Number, long SentAtMs) SubjectOf(Batch batch) => (state.Epoch.Current, batch.Number, batch.LastSentMs);
}
