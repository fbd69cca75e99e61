using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Node.Primaries;

/// <content>Sends mutations to replicas, and reports the outcomes of the items.</content>
internal sealed partial class ShardHost : IFlushable
{
    /// <summary>Whether the scope of some thread will send the mutations. Set under the lock.</summary>
    private volatile bool _isSendDeferred;
    private Action? _sendMutations;

    /// <summary>Follows an item until its link has accepted it. The owner calls this from its send methods.</summary>
    /// <param name="sending">Completes when the link has capacity for more items, and faults if the link has failed.</param>
    /// <param name="silo">The replica's silo.</param>
    /// <param name="attach">The link's attach number.</param>
    public void NoteSending(Task sending, string silo, long attach)
    {
        if (sending.IsCompletedSuccessfully)
            NoteSent(silo, attach);
        else
            _ = NoteSentLaterAsync(sending, silo, attach);
    }

    /// <summary>Reports the outcome of <see cref="IPrimaryOutput.DrainCommandStream"/> on a later turn.</summary>
    /// <param name="draining">Completes when the replica has processed all items, and faults if the stream has failed.</param>
    /// <param name="silo">The replica's silo.</param>
    /// <param name="attach">The link's attach number.</param>
    public async Task ReportDrainedAsync(Task draining, string silo, long attach)
    {
        try
        {
            await draining.ConfigureAwait(false);
            Post(static (primary, link, now) => primary.OnCommandStreamDrained(link.silo, link.attach, now), (silo, attach));
        }
        catch (Exception failure)
        {
            FailLink(silo, attach, failure.Message);
        }
    }

    /// <summary>Ends a link on the next turn, because its stream has failed or the replica's silo has rejected its items.</summary>
    public void FailLink(string silo, long attach, string reason) =>
        Post(static (primary, link, now) => primary.OnLinkFailed(link.silo, link.attach, link.reason, now), (silo, attach, reason));

    void IFlushable.Flush()
    {
        // In this order, so that every batch that finds the flag set precedes the step.
        _isSendDeferred = false;
        if (!_owner.TrySendLater(_sendMutations ??= SendMutations))
            SendMutations();
    }

    private void SendMutations()
    {
        if (!TryInline(Send, 0) && !TryDuringCall(Send, 0))
            Post(static (primary, _, now) => primary.Flush(now), 0);

        static bool Send(ShardPrimary primary, int unused, Instant now)
        {
            primary.Flush(now);
            return true;
        }
    }

    /// <summary>Sends the new mutations when the thread has handled all its input, so that the batches of many clients share an item.</summary>
    private void SendMutationsSoon(Instant now)
    {
        if (_isSendDeferred || Primary.Links.IsEmpty)
            return;
        _isSendDeferred = FlushScope.TryDeferInside(this);
        if (!_isSendDeferred)
            Primary.Flush(now);
    }

    private async Task NoteSentLaterAsync(Task sending, string silo, long attach)
    {
        try
        {
            await sending.ConfigureAwait(false);
            NoteSentLater(silo, attach);
        }
        catch (Exception failure)
        {
            FailLink(silo, attach, failure.Message);
        }
    }

    /// <summary>Reports an item that its link accepted immediately. The owner calls this from its send methods.</summary>
    public void NoteSent(string silo, long attach) => _taken.Add(silo, attach);

    /// <summary>Reports an item that its link accepted later. The next step delivers it, so heartbeats continue during a long call.</summary>
    public void NoteSentLater(string silo, long attach)
    {
        _sentLater.Enqueue((silo, attach));
        Interlocked.Increment(ref _sentLaterCount);
        RequestTurn();
    }

    /// <summary>Reports the items that the links have accepted. This may send more items, up to a limit per step.</summary>
    private void ReportTaken(Instant now)
    {
        while (Volatile.Read(ref _sentLaterCount) > 0 && _sentLater.TryDequeue(out (string Silo, long Attach) item))
        {
            Interlocked.Decrement(ref _sentLaterCount);
            NoteSent(item.Silo, item.Attach);
        }

        bool hasMore = _taken.Announce((Primary, Now: now), static (step, silo, attach) => step.Primary.OnSent(silo, attach, step.Now));
        if (hasMore && !_isReportScheduled)
        {
            _isReportScheduled = true;
            Post(static (_, host, _) => host._isReportScheduled = false, this);
        }
    }
}
