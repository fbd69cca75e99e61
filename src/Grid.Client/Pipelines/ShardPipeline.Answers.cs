using Grid.Client.Operations;
using Grid.Client.Telemetry;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>Handles replies and transport faults.</summary>
internal partial class ShardPipeline
{
    /// <summary>The reply size from which the shard may have skipped operations.</summary>
    private const int LongReplyBytes = 32 * 1024 * 1024;

    /// <summary>A send time that makes the pipeline stop waiting for a batch's earlier attempts.</summary>
    private const long LongAgo = long.MinValue / 2;

    /// <summary>Handles the reply to an attempt.</summary>
    /// <param name="attempt">The attempt.</param>
    /// <param name="reply">The reply.</param>
    /// <param name="continuations">Collects the calls that the reply completes.</param>
    public void OnReply(Attempt attempt, ReadOnlySpan<byte> reply, ref IContinuations? continuations)
    {
        Batch? deliver = null;
        CompletionRun? over = null;
        ReplyHeader header = default;
        bool pump;
        lock (_gate)
        {
            Batch batch = attempt.Batch;
            bool current = EndAttempt(attempt, answered: true, ErrorOf(attempt, reply));
            if (current)
            {
                string message = "";
                try
                {
                    header = ReplyHeader.Read(reply);
                    if (header.Status != BatchStatus.Ok)
                        message = ReplyHeader.ReadMessage(reply);
                    else if (header.Count != batch.Count)
                        throw new MalformedException($"The reply has {header.Count} results for {batch.Count} operations.");
                    else if (reply.Length >= LongReplyBytes && batch.Count > 1)
                        SendUnansweredAgain(batch, reply);
                    if (header is { Status: BatchStatus.Ok, RefusedForReplicas: true })
                        ParkRejected(batch, reply, ref over);
                    else if (header.Status == BatchStatus.Ok && batch.Settings.Durability != Durability.Primary)
                        _parkedRetries = 0;
                }
                catch (MalformedException e)
                {
                    header = new ReplyHeader(BatchStatus.Malformed, 0, 0, 0);
                    message = e.Message;
                    batch.IsUnknown = true;
                }

                if (header.Status == BatchStatus.Ok)
                    deliver = Answered(batch);
                else
                    Refused(batch, header, message, ref over);
            }

            pump = FinishAttemptUse(batch, ref over);
        }

        if (pump)
            _dispatcher.Work.QueueShort(this);
        if (deliver is not null)
            Deliver(deliver, reply, (CompletionRun)(continuations ??= CompletionRun.Rent(_dispatcher.Work)));
        over?.StartElsewhere();
    }

    /// <summary>Handles an attempt that failed without a reply.</summary>
    /// <param name="attempt">The attempt.</param>
    /// <param name="fault">The transport's exception.</param>
    /// <param name="wasSent">False if the request is known not to have been sent.</param>
    public void OnFault(Attempt attempt, Exception fault, bool wasSent)
    {
        CompletionRun? over = null;
        bool pump;
        lock (_gate)
        {
            Batch batch = attempt.Batch;
            bool applicable = attempt.Epoch != 0 && wasSent;
            if (EndAttempt(attempt, answered: !wasSent, "not_answered"))
            {
                batch.IsUnknown |= applicable;
                _trouble = new Trouble(null, fault.Message, fault);
                batch.NeedsSend = batch.AttemptsOut == 0;
                Stop();
            }

            pump = FinishAttemptUse(batch, ref over);
        }

        if (pump)
            _dispatcher.Work.QueueShort(this);
        over?.StartElsewhere();
    }

    /// <summary>Releases an attempt's reference to its batch. Returns true if the pump should be queued.</summary>
    private bool FinishAttemptUse(Batch batch, ref CompletionRun? over)
    {
        EndUse(batch);
        if (_epochToCome != 0)
            TryRenumberBatches(_dispatcher.Clock.NowMs, ref over);
        return WantsPump();
    }

    /// <summary>Completes an attempt. Returns false if its batch is done or has been renumbered.</summary>
    private bool EndAttempt(Attempt attempt, bool answered, string? error)
    {
        Batch batch = attempt.Batch;
        bool current = !batch.IsDone && attempt.Epoch == _epoch && batch.Number != 0;
        batch.AttemptsOut--;
        if (answered)
        {
            // Without a reply the reference is never released, because the transport may still be reading the buffer.
            if (ReferenceEquals(attempt.Request, batch.Request))
                batch.Lent--;
            attempt.Request.Release();
        }

        attempt.Clear(error);
        _freeAttempts.Push(attempt);
        return current;
    }

    /// <summary>Returns the error type for the attempt's span, or null if there is no span or no error.</summary>
    private static string? ErrorOf(Attempt attempt, ReadOnlySpan<byte> reply) =>
        attempt.Span is not null && ReplyHeader.ReadStatus(reply) is not BatchStatus.Ok and var status ? GridAttributes.NameOf(status) : null;

    private Batch Answered(Batch batch)
    {
        RemoveUnwanted(batch, unknown: true, Interest.Gone);
        batch.Users++;
        batch.IsAnswered = true;
        _isLatestAnswered |= batch.Number == _next - 1;
        MarkDone(batch);
        OpenGateIfIdle();

        // Early silo versions do not report a changed shard count, so check it after repeated rejections.
        if (_refusals > 1)
            _dispatcher.ScheduleClusterCheck(isSure: true);
        _refusals = 0;
        _trouble = null;
        if (_probing)
        {
            _probing = false;
            _resending = _unanswered > 0;
        }

        return batch;
    }

    /// <summary>Delivers each result to its call. Runs outside the lock, because this thread now owns the entries.</summary>
    private void Deliver(Batch batch, ReadOnlySpan<byte> reply, CompletionRun over)
    {
        int i = 0;
        List<int>? misrouted = null;
        try
        {
            SpanReader reader = new(reply);
            reader.Read(ReplyHeader.Length);
            for (; i < batch.Count; i++)
            {
                OperationResult result = OperationResult.Read(ref reader);
                if (result.Status >= OperationStatus.RoutingChanged && NoteOutdated(result.Status, i, ref misrouted))
                    continue;
                BatchEntry entry = batch.Entries[i];
                if (entry.Operation is { } operation && operation.Accept(entry.Index, _shard, result))
                    over.Add(operation);
            }
        }
        catch (MalformedException e)
        {
            for (; i < batch.Count; i++)
            {
                BatchEntry entry = batch.Entries[i];
                if (entry.Operation is { } operation && operation.Fail(entry.Index, PipelineErrors.Undecidable(operation, _shard, e.Message, e)))
                    over.Add(operation);
            }
        }

        if (misrouted is not null)
            Reroute(batch, misrouted);
        _dispatcher.Release(batch.Count, batch.Bytes);
        lock (_gate)
            EndUse(batch);
    }

    private void Refused(Batch batch, in ReplyHeader header, string message, ref CompletionRun? over)
    {
        switch (header.Status)
        {
            case BatchStatus.EpochChanged when header.Epoch > _epoch || IsOtherData(header.Argument):
                batch.NeedsSend = true;
                _lineageToCome = header.Argument;
                if (_epochToCome <= _epoch)
                    _epochHeardAtMs = _dispatcher.Clock.NowMs;
                _epochToCome = Math.Max(_epochToCome, header.Epoch);
                break;
            case BatchStatus.NotPrimary when batch.Sends == 1 && _resumeAtMs == 0:
                // The primary has just moved, so retry once without backoff. Send only the oldest batch until it is answered.
                batch.NeedsSend = true;
                _trouble = new Trouble(header.Status, message, null);
                _probing = true;
                _resending = true;
                break;
            case BatchStatus.ShardCountChanged:
                batch.NeedsSend = true;
                _trouble = new Trouble(header.Status, message, null);
                Stop();
                _dispatcher.ScheduleClusterCheck(isSure: true);
                break;
            case BatchStatus.EpochChanged or BatchStatus.NotPrimary or BatchStatus.Unavailable or BatchStatus.Overloaded:
                batch.NeedsSend = true;
                _trouble = new Trouble(header.Status, message, null);
                Stop();
                break;
            case BatchStatus.ResendFrom when header.Argument >= 1 && header.Argument <= batch.Number:
                ResendFrom(header.Argument, batch);
                break;
            case BatchStatus.Indeterminate when batch.Entries[0].Operation is UnresolvedCommand.Lookup:
                // It is repeated later, so that it does not hold up the operations behind it.
                FailAll(batch, header.Status, message, ref over);
                break;
            case BatchStatus.ResendFrom or BatchStatus.Indeterminate:
                // The shard has passed this number or cannot confirm the outcome. Resend under a new number so that it deduplicates.
                batch.IsUnknown = true;
                batch.LastSentMs = LongAgo;
                _trouble = new Trouble(header.Status, message, null);
                _epochToCome = Math.Max(_epochToCome, _epoch);
                Stop();
                break;
            default:
                FailAll(batch, header.Status, message, ref over);
                break;
        }
    }

    /// <summary>
    /// Schedules a resend: the shard is missing the batches from <paramref name="number"/> on and dropped <paramref name="refused"/>.
    /// </summary>
    private void ResendFrom(long number, Batch refused)
    {
        refused.NeedsSend = true;
        long now = _dispatcher.Clock.NowMs;
        for (long n = Math.Max(number, _low); n < refused.Number; n++)
        {
            Batch batch = _window[n % _window.Length]!;
            batch.NeedsSend |= !batch.IsDone && (batch.AttemptsOut == 0 || now - batch.LastSentMs >= 4 * PipelineSettings.TickMs);
        }

        _trouble = new Trouble(BatchStatus.ResendFrom, "batches were lost in transit", null);
        Stop();
    }

    /// <summary>
    /// Resends operations that the shard skipped as overloaded because the reply grew too large. An operation that conflicts with one in a
    /// later batch that has been sent is not resent and fails as overloaded.
    /// </summary>
    private void SendUnansweredAgain(Batch batch, ReadOnlySpan<byte> reply)
    {
        Batch? kept = null;
        KeyOrderTracker later = new();
        for (long n = batch.Number + 1; n < _next; n++)
            later.Add(_window[n % _window.Length]!);

        // The shard skips only the end of a batch, and gives no reason. An operation that it rejected before that stays rejected.
        int firstSkipped = 1;
        SpanReader results = new(reply);
        results.Read(ReplyHeader.Length);
        for (int i = 0; i < batch.Count; i++)
        {
            if (OperationResult.Read(ref results) is not { Status: OperationStatus.Overloaded, HasValue: false })
                firstSkipped = i + 1;
        }

        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
        {
            if (i < firstSkipped || batch.Entries[i] is not ({ IsOver: false } operation, int index) || later.HasLater(Footprint.Of(data)))
                continue;
            Keep(ref kept, operation, index, data);
            batch.Withdraw(i);
        }

        if (Seal(kept) is null)
            return;
        kept!.Repeats = batch.Repeats;
        kept.MayBeApplied = batch.MayBeApplied;
        PutBack(kept, kept);
    }

    private void FailAll(Batch batch, BatchStatus status, string message, ref CompletionRun? over)
    {
        bool unknown = IsOutcomeUnknown(batch);
        foreach (ref readonly BatchEntry entry in batch.Entries.AsSpan(0, batch.Count))
        {
            if (entry.Operation is not { IsOver: false } operation)
                continue;
            GridException error = unknown && operation.IsWrite
                ? PipelineErrors.Undecidable(operation, _shard, message, null)
                : PipelineErrors.NotUnderstood(operation, _shard, status, message);
            Fail(operation, entry.Index, error, ref over);
        }

        GiveUp(batch);
    }

    private void Fail(PendingOperation operation, int index, Exception error, ref CompletionRun? over)
    {
        if (!operation.Fail(index, error))
            return;
        over ??= CompletionRun.Rent(_dispatcher.Work);
        over.Add(operation);
    }

    /// <summary>Pauses sending, with exponential backoff and jitter. A pause in progress is not extended.</summary>
    private void Stop()
    {
        _probing = true;
        if (_resumeAtMs != 0)
            return;
        int doublings = Math.Min(_refusals++, 20);
        if (doublings > 0)
            _dispatcher.ScheduleClusterCheck(isSure: false);
        long pause = Math.Min((long)_settings.RetryDelayMinMs << doublings, _settings.RetryDelayMaxMs);
        pause = (pause / 2) + (long)(_dispatcher.NextJitter() * ((pause / 2) + 1));
        _resumeAtMs = _dispatcher.Clock.NowMs + Math.Max(pause, 1);
    }
}
