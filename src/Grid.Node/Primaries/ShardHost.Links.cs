using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Node.Primaries;

/// <content>
/// Sends mutations to replicas, and reports the outcomes of the items. Sending and acknowledging inline run no call and start no timer, so
/// those steps read no clock and leave the rate of ticks as it is.
/// </content>
internal sealed partial class ShardHost
{
    /// <summary>Whether a flush of the links will send the mutations. Set under the lock.</summary>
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

    /// <summary>Delivers a replica's acknowledgement.</summary>
    public void Acknowledge(in Acknowledgement acknowledgement) => Acknowledge(acknowledgement, Now);

    /// <summary>Delivers one of the acknowledgements of a message that arrived at <paramref name="receivedAt"/>.</summary>
    public void Acknowledge(in Acknowledgement acknowledgement, Instant receivedAt)
    {
        if (!TryAcknowledgeInline(acknowledgement, receivedAt))
            AcknowledgeWhileBusy(acknowledgement);
    }

    /// <summary>Ends a hold of the commits. Like an acknowledgement, that needs a turn only if it can advance a handover.</summary>
    public void ReleaseCommits()
    {
        if (!TryInline(Release, false) && !TryDuringCall(Release, false))
            Post(static (primary, isOnTurn, now) => Release(primary, isOnTurn, now), true);

        static bool Release(ShardPrimary primary, bool isOnTurn, Instant now)
        {
            bool mayCommit = isOnTurn ? primary.OwnsCopy : primary.IsSteady;
            if (mayCommit)
                primary.Committer.Release(now);
            return mayCommit;
        }
    }

    private bool TryAcknowledgeInline(in Acknowledgement acknowledgement, Instant receivedAt)
    {
        if (!TryEnterInline())
            return false;
        try
        {
            return TryCredit(acknowledgement, _time.Advance(receivedAt));
        }
        catch (Exception internalError)
        {
            EndTermLater(internalError);
            return true;
        }
        finally
        {
            ExitLock();
        }
    }

    private void AcknowledgeWhileBusy(in Acknowledgement acknowledgement)
    {
        if (!TryDuringCall(static (_, call, now) => call.Host.TryCredit(call.acknowledgement, now), (Host: this, acknowledgement)))
            _inbox.Add(new ShardWork(null, null, new(acknowledgement)));
    }

    private bool TryCredit(in Acknowledgement acknowledgement, Instant now)
    {
        _owner.OnAcknowledging(acknowledgement);
        return Primary.TryAcknowledge(acknowledgement, now);
    }

    /// <summary>Queues the new mutations on their links, which the caller is about to flush.</summary>
    private void SendMutations()
    {
        // In this order, so that every batch that finds the flag set precedes the step.
        _isSendDeferred = false;
        if (!TryEnterInline())
        {
            SendWhileBusy();
            return;
        }

        try
        {
            Primary.Flush(_time.Latest);
            ReportTaken(_time.Latest);
            _ = _effects.TakeHasSent();
        }
        catch (Exception internalError)
        {
            EndTermLater(internalError);
        }
        finally
        {
            ExitLock();
        }
    }

    private void SendWhileBusy()
    {
        if (!TryDuringCall(Send, 0))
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
        if (Primary.Links.IsEmpty)
        {
            Primary.Caches.Flush(now);
            return;
        }

        _effects.RequestFlush();
        if (_isSendDeferred)
            return;

        // Set the flag first, because another thread can flush the links and clear it at once.
        _isSendDeferred = true;
        if (FlushScope.IsActive && _owner.TrySendLater(_sendMutations ??= SendMutations))
            return;
        _isSendDeferred = false;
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
