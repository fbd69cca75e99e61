using Grid.Client.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Handles deadlines, backoff and resends.</summary>
internal partial class ShardPipeline
{
    /// <summary>The number of ticks after which a small batch is sent without waiting for the previous reply.</summary>
    private const int TicksGathering = 2;

    /// <summary>Runs the timed work. Called every <see cref="PipelineSettings.TickMs"/>.</summary>
    public void Tick(long now)
    {
        CompletionRun? over = null;
        bool pump;
        lock (_gate)
        {
            OpenGateIfIdle();
            if (_head is null && _low == _next && _parked.IsEmpty)
                return;
            if (!_parked.IsEmpty)
                TickParked(now, ref over);
            ExpireWindow(now, ref over);
            ExpireQueue(now, ref over);
            if (_epochToCome != 0)
                TryRenumberBatches(now, ref over);
            if (_resumeAtMs != 0 && now >= _resumeAtMs)
            {
                _resumeAtMs = 0;
                _resending = true;
            }

            if (_head is not null && ++_head.TicksWaited >= TicksGathering && !_probing)
                _head.IsSealed = true;
            pump = WantsPump();
        }

        if (pump)
            _dispatcher.Work.QueueShort(this);
        over?.StartElsewhere();
    }

    /// <summary>Fails all pending operations at client shutdown.</summary>
    public void Close()
    {
        CompletionRun? over = null;
        lock (_gate)
        {
            _trouble ??= Trouble.ShuttingDown;
            TickParked(long.MaxValue, ref over);
            ExpireWindow(long.MaxValue, ref over);
            ExpireQueue(long.MaxValue, ref over);
        }

        over?.StartElsewhere();
    }

    private void ExpireWindow(long now, ref CompletionRun? over)
    {
        for (long n = _low; n < _next; n++)
        {
            if (_window[n % _window.Length] is not { IsDone: false } batch)
                continue;

            // A batch that awaits a resend is checked before its deadline, so that retries end when all of its calls are canceled.
            if ((batch.NeedsSend || batch.EarliestDeadlineMs <= now) && !Expire(batch, now, IsOutcomeUnknown(batch), ref over))
            {
                // The shard is not responding. Send one batch at a time until it does.
                _probing = true;
                GiveUp(batch);
                continue;
            }

            // Resend even if no attempt is in flight: the last one may have completed under an earlier batch number.
            long patience = (long)_settings.ResendAfterMs << Math.Clamp(batch.Sends - 2, 0, 4);
            if (!batch.NeedsSend && now - batch.LastSentMs >= patience)
                _resending = batch.NeedsSend = true;
        }
    }

    private void ExpireQueue(long now, ref CompletionRun? over)
    {
        Batch? before = null;
        Batch? batch = _head;
        while (batch is not null)
        {
            Batch? next = batch.Next;
            if ((batch.EarliestDeadlineMs > now && !batch.HasRecipients) || Expire(batch, now, batch.MayBeApplied, ref over))
            {
                before = batch;
            }
            else
            {
                if (before is null)
                    _head = next;
                else
                    before.Next = next;
                if (next is null)
                    _tail = before;
                Drop(batch);
            }

            batch = next;
        }
    }

    /// <summary>Fails the calls that have timed out. Returns false if no call is still waiting for the batch.</summary>
    private bool Expire(Batch batch, long now, bool unknown, ref CompletionRun? over)
    {
        bool isClosing = now == long.MaxValue;
        if (!isClosing)
            RemoveUnwanted(batch, unknown);
        for (int i = 0; i < batch.Count; i++)
        {
            ref BatchEntry entry = ref batch.Entries[i];
            if (entry.Operation is not { IsOver: false } operation || operation.DeadlineMs > now)
                continue;
            if (isClosing || !unknown || !TryResolveLater(batch, i))
                Fail(operation, entry.Index, PipelineErrors.PastDeadline(operation, _shard, unknown, _trouble), ref over);
            entry = default;
            _dispatcher.Calls.NoteAbandoned();
        }

        return batch.RefreshDeadlines();
    }
}
