using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary.Caches;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Admits and orders each client's requests, and passes them to <see cref="BatchExecutor"/>.</summary>
internal sealed class RequestIntake(
    PrimaryTerm term,
    ClientOrder clients,
    BatchExecutor executor,
    WaitingReplies replies,
    Watchers watchers,
    Committer committer,
    PlannedHandOver handOver,
    PauseDetector pause)
{
    private readonly IWaitObserver? _observer = term.Output as IWaitObserver;

    /// <summary>The requests that arrived during a handover or after a pause.</summary>
    public HeldRequests Held { get; } = new(term);

    private RequestWaits Waits => field ??= new RequestWaits(term, replies, executor, Held);

    /// <summary>Rejects the keys of other shards. If null, all keys are accepted.</summary>
    public ShardKeyCheck? KeyCheck { get; set; }

    /// <summary>Executes, holds or rejects a batch. The caller has checked that the term continues.</summary>
    public void Execute(object token, in BatchBytes request, Instant now)
    {
        int shard = term.Copy.Shard;
        try
        {
            RequestHeader header = RequestHeader.Read(request.Span, out int operations);
            if (header.Shard != shard)
                throw new MalformedException($"A batch for shard {header.Shard} reached shard {shard}.");
            if (HolderRequest.IsIn(request, header, operations))
            {
                OnHolderRequest(HolderRequest.Read(token, request, header, operations, now), now);
                return;
            }

            if (KeyCheck is not null && KeyCheck.RefuseForeignKeys(token, request, header, operations))
                return;
            if (KeyCheck is not null && KeyCheck.RefuseUntilCurrent(token, request, header, operations))
                return;
            if (replies.Count >= term.Options.RepliesWaitingMax)
                ReplyOverloaded(token, $"has {replies.Count} replies waiting for a commit or its lease");
            else if (executor.Waiting.IsFull)
                ReplyOverloaded(token, "has too many writes waiting for memory or for its replicas");
            else if (handOver.IsSealed || pause.IsUnconfirmed(now))
                Held.Hold(token, request);
            else if (Watchers.AsksForChanges(request, header, operations))
                watchers.Watch(token, request, header, operations, KeyCheck, now);
            else if (EmptyRequests.InquiredNumber(header, operations) is > 0 and long inquired)
                AnswerInquiry(token, header with { Number = inquired });
            else if (header.Number == 0)
                ExecuteBatch(token, request, header, operations, now);
            else if (header.Epoch != term.Epoch)
                ReplyEpochChanged(token);
            else if (executor.RecordedReplies.MustWait(header))
                ReplyOverloaded(token, "is waiting for this client to receive its large replies");
            else
                ExecuteInOrder(token, request, header, operations, now);
        }
        catch (MalformedException malformed)
        {
            term.Output.Reply(token, ReplyHeader.Refusal(BatchStatus.Malformed, term.Epoch, malformed.Message));
        }
    }

    /// <summary>Executes an admitted operation without a batch. See <see cref="ShardPrimary.ExecuteDirectly"/>.</summary>
    public DirectOutcome ExecuteDirectly(in Operation operation, long routingVersion, bool isSequence, PooledBuffer result, Instant now)
    {
        RequestHeader header = new(term.Copy.Shard, 0, 0, term.Epoch, 0, TimeoutMs: 1, WriteDurability.Replicated, Committed: false)
        {
            RoutingVersion = routingVersion,
        };
        BatchRun run = new(result, header, term.Copy.Name.Silo, now) { IsDirect = true, IsSequence = isSequence, EnoughToWrite = true };
        bool hasResult = executor.TryExecuteDirectly(ref run, operation);
        committer.Advance(now);
        if (hasResult && run.Observed <= term.Committed)
            return DirectOutcome.Answered;
        return run.Writes ? DirectOutcome.Unconfirmed : DirectOutcome.Declined;
    }

    /// <summary>Asks clients to resend the batches that have been missing for too long, and lets the host trace the waits.</summary>
    public void Tick(Instant now)
    {
        clients.RefuseOverdue(now.MonotonicMs, ReplyResend);
        _observer?.InspectWaits(Waits, now);
    }

    /// <summary>Rejects the requests that wait here, at the end of the term.</summary>
    public void RefuseAll(string reason)
    {
        watchers.RefuseAll(reason);
        term.Caches.RefuseAll(reason);
        Held.RefuseAll(reason);
    }

    /// <summary>Commits can be waiting for such a request, so neither a limit nor a pause holds it up.</summary>
    private void OnHolderRequest(HolderRequest request, Instant now)
    {
        bool mayUnblockCalls = term.Caches.OnRequest(request, now) && term.Locks.IsInUse;
        if (mayUnblockCalls && !handOver.IsSealed && !pause.IsUnconfirmed(now))
        {
            executor.Transactions.Tick(now);
            executor.Transactions.Continue(now);
        }

        committer.Advance(now);
        replies.ReleaseLeased(now);
    }

    private void ExecuteInOrder(object token, in BatchBytes request, in RequestHeader header, int operations, Instant now)
    {
        switch (clients.Offer(header, token, request, now.MonotonicMs))
        {
            case OrderVerdict.Execute:
                ExecuteBatch(token, request, header, operations, now);
                break;
            case OrderVerdict.Stale when header.WantsProgress && executor.Waiting.FindCurrent(header) is { } current:
                ReplyReceived(token, current);
                break;
            case OrderVerdict.Stale:
                OnDuplicate(new DuplicateBatch(header.Client, header.Number, token, StaleRefusal()));
                break;
            case OrderVerdict.Crowded:
                ReplyOverloaded(token, $"has reached its limit of {term.Options.ClientsMax} clients");
                break;
            case OrderVerdict.Resend:
                ReplyResend(token, clients.NextOf(header.Client));
                break;
        }

        while (clients.TryTakeNext(header.Client, out ClientOrder.KeptBatch kept, out bool stale))
        {
            try
            {
                if (stale)
                    ReplyStale(kept.Token);
                else
                    ExecuteBatch(kept.Token, kept.Request, RequestHeader.Read(kept.Request.Span, out int count), count, now);
            }
            catch (MalformedException malformed)
            {
                term.Output.Reply(kept.Token, ReplyHeader.Refusal(BatchStatus.Malformed, term.Epoch, malformed.Message));
            }
            finally
            {
                kept.Request.Release();
            }
        }
    }

    private void ExecuteBatch(object token, in BatchBytes request, in RequestHeader header, int operations, Instant now)
    {
        executor.ExecuteBatch(token, request, header, operations, now);
        if (term.Locks.IsInUse || executor.Stores.IsDue)
            executor.Transactions.Continue(now);
        committer.OnAppended(now);
    }

    /// <summary>Reports whether a batch has been received, and its progress if it is waiting.</summary>
    private void AnswerInquiry(object token, in RequestHeader batch)
    {
        long next = clients.NextOf(batch.Client);
        if (batch.Epoch != term.Epoch)
            ReplyEpochChanged(token);
        else if (batch.Number >= next)
            ReplyResend(token, next);
        else
            ReplyReceived(token, executor.Waiting.FindCurrent(batch) ?? 0);
    }

    private void ReplyReceived(object token, long progress) =>
        term.Output.Reply(token, ReplyHeader.Refusal(BatchStatus.Indeterminate, term.Epoch, "The batch has been received.", progress));

    private void OnDuplicate(DuplicateBatch duplicate)
    {
        if (executor.Waiting.HasYielded(duplicate.Client))
            executor.Waiting.AddDuplicate(duplicate);
        else if (!executor.Transactions.Calls.TryHold(duplicate))
            duplicate.Reject(term);
    }

    private void ReplyOverloaded(object token, string cause) =>
        term.Output.Reply(token, ReplyHeader.Refusal(BatchStatus.Overloaded, term.Epoch, $"Shard {term.Copy.Shard} {cause}. Retry later."));

    private void ReplyEpochChanged(object token)
    {
        string reason = $"Shard {term.Copy.Shard} is in epoch {term.Epoch}.";
        term.Output.Reply(token, ReplyHeader.Refusal(BatchStatus.EpochChanged, term.Epoch, reason, term.InSync.Record.Mark));
    }

    private void ReplyResend(object token, long next) =>
        term.Output.Reply(token, ReplyHeader.Refusal(BatchStatus.ResendFrom, term.Epoch, $"Batches from {next} on are missing.", next));

    private void ReplyStale(object token) => term.Output.Reply(token, StaleRefusal());

    private PooledBuffer StaleRefusal() => ReplyHeader.Refusal(
        BatchStatus.Indeterminate,
        term.Epoch,
        "A batch with this number was already received or was abandoned by its client; it is not applied again.");
}
