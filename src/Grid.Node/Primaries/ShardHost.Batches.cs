using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Time;

namespace Grid.Node.Primaries;

/// <content>Executes batches and the messages of other shards, inline or from the inbox.</content>
internal sealed partial class ShardHost
{
    /// <summary>Returns the settings that the next turn of the inbox must apply, or is null if they have not changed.</summary>
    private Func<PrimaryOptions>? _changedOptions;

    /// <summary>Executes a batch on the calling thread if the token allows that and the shard is free. Otherwise queues it.</summary>
    /// <param name="token">Receives the reply, possibly before this method returns and under the copy's lock.</param>
    /// <param name="request">The batch. This method takes ownership of a received buffer.</param>
    public void Submit(ReplyToken token, in BatchBytes request)
    {
        if (!token.CanExecuteInline || !_inbox.IsEmpty || !TryEnterInline())
        {
            _inbox.Add(new ShardWork(token, request.ToBuffer()));
            return;
        }

        try
        {
            ExecuteInline(token, request, Now);
        }
        finally
        {
            ExitLock();
        }

        request.ReleaseReceived();
        token.OnExecuted();
    }

    /// <summary>Applies new settings, ahead of every batch that is submitted after this method returns.</summary>
    /// <param name="current">Returns the latest settings, so that the order of concurrent calls does not matter.</param>
    public void Reconfigure(Func<PrimaryOptions> current)
    {
        Volatile.Write(ref _changedOptions, current);
        _inbox.ScheduleTurn();
    }

    /// <summary>Delivers a message from another shard's primary.</summary>
    public void Receive(ReadOnlySpan<byte> message) => Receive(message, [Range.All]);

    /// <summary>Delivers messages from other shards' primaries, on the calling thread if the shard is free.</summary>
    public void Receive(ReadOnlySpan<byte> bytes, ReadOnlySpan<Range> messages)
    {
        if (_inbox.IsEmpty && TryInline(static (primary, received, now) => received.DeliverTo(primary, now), new Messages(bytes, messages)))
            return;
        foreach (Range message in messages)
            _inbox.Add(new ShardWork(null, null, Message: bytes[message].ToArray()));
    }

    private void ExecuteInline(ReplyToken token, in BatchBytes request, Instant now)
    {
        try
        {
            BeginStep(now);
            if (RequestHeader.ReadCount(request.Span) is > 1 and int count && count > token.MaxPrefetchedOperations)
                Primary.Prefetch(request);
            _owner.OnExecuting(token, request);
            Primary.Execute(token, request, now);
            SendMutationsSoon(now);
            EndStep(now);
        }
        catch (Exception internalError)
        {
            EndTermLater(internalError);
            FailAsIndeterminate(token);
        }
    }

    private void ScheduleInbox()
    {
        bool isExpected = _owner.ExpectTurn();
        _scheduling.QueueTurn(() =>
        {
            try
            {
                RunInbox();
            }
            finally
            {
                if (isExpected)
                    _owner.EndTurn();
            }
        });
    }

    /// <summary>Executes queued work under one acquisition of the lock, and flushes the links once.</summary>
    private void RunInbox()
    {
        if (!TryRun(static (_, host, _) => host.ExecuteWork(), this))
        {
            Park(RunInbox);
            return;
        }

        foreach (ShardWork work in _work)
        {
            // Stepping down answers only the waiting requests. A call that never completes would block the grain's deactivation.
            if (_hasEnded && work.Token is not null)
                FailAsIndeterminate(work.Token);
            work.Request?.ReleaseReceived();
            work.Token?.OnExecuted();
        }

        _work.Clear();
    }

    private void ExecuteWork()
    {
        _inbox.Take(_work, MaxWorkPerTurn);

        // A batch can have arrived since the step began, and the lease must be checked at a time after its arrival.
        Instant now = _time.Advance(Now);
        if (Interlocked.Exchange(ref _changedOptions, null) is { } current)
            Primary.Reconfigure(current(), now);
        foreach (ShardWork work in _work)
        {
            if (work.Request is not null)
                Primary.Expect(work.Request);
        }

        Primary.EndExpecting();
        foreach (ShardWork work in _work)
        {
            if (work.Token is not null)
            {
                _owner.OnExecuting(work.Token, work.Request!);
                Primary.Execute(work.Token, work.Request!, now);
            }
            else if (work.Message is not null)
            {
                Primary.OnMessage(work.Message, now);
            }
            else
            {
                _owner.OnAcknowledging(work.Acknowledgement!.Value);
                Primary.OnAcknowledged(work.Acknowledgement.Value, now);
            }
        }

        Primary.Flush(now);
    }

    private void FailAsIndeterminate(ReplyToken token)
    {
        if (!token.IsAnswered)
            _owner.Reply(token, ReplyHeader.Refusal(BatchStatus.Indeterminate, 0, $"Shard {Copy.Shard} lost its primary during the request."));
    }

    private readonly ref struct Messages(ReadOnlySpan<byte> bytes, ReadOnlySpan<Range> ranges)
    {
        private readonly ReadOnlySpan<byte> _bytes = bytes;
        private readonly ReadOnlySpan<Range> _ranges = ranges;

        public bool DeliverTo(ShardPrimary primary, Instant now)
        {
            bool needsFlush = false;
            foreach (Range range in _ranges)
                needsFlush |= primary.OnMessage(_bytes[range], now);
            if (needsFlush)
                primary.Flush(now);
            return true;
        }
    }
}
