using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Sessions;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>
/// Drives the calls whose home is this shard, from their first evaluation to their decision. See src/docs/internals/transactions.md.
/// </summary>
internal sealed partial class Coordinator(
    PrimaryTerm term, BatchExecutor executor, RunningCalls calls, Decisions decisions, Outbox outbox, IWriteAdmission admission)
{
    public TransactionCounts Counts { get; } = new();

    public SuspendedCommits Suspended { get; } = new(term, decisions);

    public LocalCopyReader LocalReads { get; } = new(term, outbox);

    /// <summary>The time on the monotonic clock before which no call starts to change other shards.</summary>
    public long PauseUntilMs { get; set; } = long.MinValue;

    private LockTable Locks => term.Locks;

    private SilentShards Silent => executor.SilentShards;

    private CommandExecutor Commands => executor.Commands;

    /// <summary>Takes a call out of its batch after an evaluation has reached another shard. The batch continues without it.</summary>
    public void Detach(ref BatchRun batch, in Operation operation, string keyspace, in Evaluation evaluation)
    {
        if (!calls.HasCapacity(ref batch))
            return;
        WriteDurability durability = batch.Durability == WriteDurability.Primary ? WriteDurability.Replicated : batch.Durability;
        BatchRun run = new(
            PooledBuffer.Rent(OperationResult.OverheadMax), batch.Header with { Durability = durability }, term.Copy.Name.Silo, batch.Now);
        (TransactionId id, long startedMs) = Locks.NextOwner(batch.Now);
        startedMs = evaluation.Transaction.PriorityMs ?? startedMs;
        run.PlainWrite = batch.PlainWrite;
        run.OtherKeys = batch.OtherKeys;
        CrossShardCall call = new(id, startedMs, run, operation, keyspace)
        {
            Batch = batch.Open ??= new OpenBatch(),

            // A client that expects a call to stay within its shard also expects it to keep its place in the order.
            IsWide = CrossShardCall.HasWideScope(operation) || evaluation.Transaction.HasProbedOthers,
        };
        call.Batch.Add(call, batch.Reply.Length);
        call.Bytes += evaluation.Transaction.Remote?.FetchedBytes ?? 0;
        calls.Add(call);
        LocalReads.OnCallStarted();
        OnEvaluated(call, evaluation);

        // The call must not be decided in the middle of its batch, which has looked up the client's session.
        if (!TryEndOrDelay(call) && call.Peers.Pending == 0)
            Locks.Park(call);
    }

    /// <summary>Queues for the home's keys, and sends the requests that an evaluation needs.</summary>
    public void OnEvaluated(CrossShardCall call, in Evaluation evaluation)
    {
        (Transaction transaction, Instant now) = (evaluation.Transaction, call.Run.Now);
        bool isExclusive = call.Kind == OperationKind.WriteCommand;
        call.View = transaction.Remote;

        // The client relies on the order of its operations with one routing key, even if they don't open it.
        Locks.Claim(call, call.Keyspace, call.Key, KeyHash.Compute(call.Key), isExclusive, now);
        Locks.Claim(call, transaction, isExclusive, now);
        if (transaction.HasScanned)
            Locks.ClaimForScan(call);

        // A call that must wait here also queues on the other shards, whose keys would change in the meantime.
        if (!call.IsGranted || !LocalReads.TryValidate(transaction, Commands.KeyCheck!))
            call.View?.DropLocalReads();
        if (call.View is { IsComplete: false })
            Fetch(call, now);
        else if (call.IsGranted)
            Propose(call, evaluation);
    }

    /// <summary>Takes the next step of a call that has all answers of its round.</summary>
    public void Advance(CrossShardCall call, Instant now)
    {
        call.Run.Now = now;
        if (call.Peers.Pending > 0)
            return;
        if (call.Phase == CallPhase.Preparing)
            Request(call, CallPhase.Validating, now);
        if (call.Phase == CallPhase.Validating && call.Peers.Pending == 0)
            Conclude(call, now);
        else if (call.Phase == CallPhase.Fetching && call.IsGranted)
            Evaluate(call, now);
        else if (call.Phase == CallPhase.Fetching)
            Locks.Park(call);
    }

    /// <summary>Handles a participant's answer.</summary>
    public void OnAnswer(in TransactionMessage answer, Instant now)
    {
        CrossShardCall? call = calls.Find(answer.Id);
        if (call is null || !call.Peers.TryAccept(answer))
        {
            OnUnexpected(call, answer, now);
            return;
        }

        call.Run.Now = now;
        switch (answer.Kind)
        {
            case TransactionMessageKind.Fetched when !answer.Body.IsEmpty && calls.TryGrow(call, answer.Body.Length):
                call.View!.Accept(answer.Sender, answer.Body);
                break;
            case TransactionMessageKind.Conflict:
                Restart(call, now);
                break;
            case TransactionMessageKind.Misrouted:
                Locks.Unpin(call);
                call.Peers.Dismiss(call.Id, outbox, isCommitted: false);
                (call.View, call.Phase) = (null, CallPhase.Delayed);
                break;
            case TransactionMessageKind.Rejected:
                call.Run.Reply.Write(answer.Body);
                break;
            case TransactionMessageKind.Vote when (answer.Flags & TransactionFlags.Degraded) != 0:
                call.Run.AnswerOverloaded($"shard {answer.Sender} lost a replica or a disk during the transaction: retry later");
                break;
        }

        if (call.Run.Reply.Length > 0)
            Abort(call);
        else
            Advance(call, now);
    }

    /// <summary>Ends overdue calls, repeats requests and continues delayed calls.</summary>
    public void Tick(Instant now)
    {
        foreach (CrossShardCall call in calls.ToArray())
        {
            call.Run.Now = now;
            if (call.StoreWrite is { IsInFlight: true })
                continue;
            if (call.IsOverdue(now.MonotonicMs) || Silent.Blocks(call))
                TimeOut(call);
            else if (call.Phase == CallPhase.Delayed)
                Evaluate(call, now);
            else if (call.HasListed && call.Peers.FindUnresponsive(Silent) is { } shard)
                AwaitWithoutPatterns(call, shard, now);
            else
                call.Peers.ResendDue(call, outbox, Silent, now);
        }
    }

    /// <summary>Continues the calls that wait for a worker thread.</summary>
    public void Resume(Instant now)
    {
        foreach (CrossShardCall call in calls.ToArray())
        {
            if (call.Phase == CallPhase.Yielded)
                Evaluate(call, now);
        }
    }

    /// <summary>Ends all calls with the term. A later term can decide only those that a database may have committed (invariant T4).</summary>
    public void RefuseAll(string reason)
    {
        foreach (CrossShardCall call in calls.ToArray())
        {
            if (call.Phase != CallPhase.Deciding && call.StoreWrite is null)
                call.Peers.Dismiss(call.Id, outbox, isCommitted: false);
            call.Batch.Refuse(term, reason);
        }
    }

    private static OperationKeys KeysOf(CrossShardCall call) => OperationKeys.Of(call.Operation, KeyHash.Compute(call.Key), call.OrderedKeys);

    private void Evaluate(CrossShardCall call, Instant now)
    {
        ref BatchRun run = ref call.Run;
        (run.Now, run.MustWait, run.HasYielded, call.Phase) = (now, false, false, CallPhase.Fetching);
        run.IsOverdue = run.Round != 0 && now.MonotonicMs - call.SinceMs >= WaitingWrites.MaxWaitMs;
        run.NeedsRoutingCheck = Commands.KeyCheck!.BeginBatch(run.Header);
        executor.Stores.Follow(Commands.KeyCheck.Routing, now);
        Operation operation = call.Operation;
        Commands.Execute(ref run, executor.Keyspaces.Find(operation.Keyspace), operation, call);
        if (!TryEndOrDelay(call) && call.Peers.Pending == 0)
            Locks.Park(call);
    }

    /// <summary>Acts on an evaluation that was rejected or must wait. Returns false if it was neither.</summary>
    private bool TryEndOrDelay(CrossShardCall call)
    {
        if (call.Run.Reply.Length > 0)
            Abort(call);
        else if (Silent.Blocks(call))
            TimeOut(call);
        else if (call.Run.MustWait)
            call.Phase = call.Run.HasYielded ? CallPhase.Yielded : CallPhase.Delayed;
        else
            return false;
        return true;
    }

    private void Fetch(CrossShardCall call, Instant now)
    {
        call.Phase = CallPhase.Fetching;
        call.Peers.BeginRound();
        foreach ((int shard, byte[] request) in call.View!.TakeFetches())
            call.Peers.Request(call, outbox, shard, TransactionMessageKind.Fetch, request, now);
    }

    /// <summary>Starts another attempt. The call keeps its age and its places in the queues, so it cannot starve (invariant T8).</summary>
    private void Restart(CrossShardCall call, Instant now)
    {
        Counts.Retried++;
        Locks.Unpin(call);
        LocalReads.OnConflict(call.View!);
        call.View!.Refresh();
        Fetch(call, now);
        call.Peers.RequeueOthers(call, outbox, now);
    }

    /// <summary>Starts over when a shard responds again. Until then, the patterns would stop the writers of all other shards.</summary>
    private void AwaitWithoutPatterns(CrossShardCall call, int shard, Instant now)
    {
        Locks.Unpin(call);
        Locks.ReleasePatterns(call);
        call.Peers.Dismiss(call.Id, outbox, isCommitted: false);
        (call.View, call.Phase) = (null, CallPhase.Fetching);
        call.Peers.BeginRound();
        call.Peers.Request(call, outbox, shard, TransactionMessageKind.Fetch, [], now);
    }

    /// <summary>Fixes the outcome of a complete evaluation, and locks the home's keys if the call has changes.</summary>
    private void Propose(CrossShardCall call, in Evaluation evaluation)
    {
        ref BatchRun run = ref call.Run;
        Transaction transaction = evaluation.Transaction;
        if (call.Outcome.Reply is null)
            Commands.KeyCheck!.SharedPrefixes.Note(transaction, run.Now);
        List<ShardPart> parts = call.View is null ? [] : transaction.Split();
        bool changesOthers = parts.Exists(static part => part.HasChanges);
        bool hasChanges = changesOthers || transaction.Entries.Exists(static entry => entry.IsChanged);
        ReadOnlySpan<byte> changes = [];
        run.MustWait |= hasChanges && !TryExcludeFromReplicas(transaction, parts, run.Now);
        if (run.MustWait || !TryAdmit(call, evaluation, hasChanges, changesOthers))
            return;
        if (hasChanges && !Commands.TryEncodePart(ref run, transaction, evaluation.Exemption, out changes))
        {
            run.Round = run.Round != 0 ? run.Round : term.Ledger.NextRound;
            if (run.MustWait)
                term.Ledger.AwaitCapacity(term.Account);
            return;
        }

        if (hasChanges)
            Commands.Pin(call);
        call.FollowsOffset = changes.IsEmpty ? run.Observed : term.LogEnd;
        call.Batch.ReplyBytes += evaluation.Reply.Length - (call.Outcome.Reply?.Length ?? 0);
        long result = CommandExecutor.ResultOf(run.PlainWrite, call.OrderedKeys, evaluation.Reply);
        ulong version = transaction.Entries is [var first, ..] ? first.Version : 0;
        long before = call.Outcome.Bytes;
        call.Outcome = new CallOutcome(parts, changes.ToArray(), evaluation.Reply.ToArray(), result, version);
        if (calls.TryGrow(call, call.Outcome.Bytes - before))
            Request(call, changesOthers ? CallPhase.Preparing : CallPhase.Validating, run.Now);
    }

    /// <summary>A validation or a database's commit fixes the order of a call before the home's replicas know of its changes.</summary>
    private bool TryExcludeFromReplicas(Transaction transaction, List<ShardPart> parts, Instant now)
    {
        bool isOrderedEarly = parts.Exists(static part => !part.HasChanges);
        UInt128 keyspaces = 0;
        foreach (Entry entry in transaction.Entries)
        {
            isOrderedEarly |= entry.IsChanged && term.Stores?.Find(entry.Keyspace) is not null;
            keyspaces |= entry.IsChanged ? KeyspaceBits.Of(entry.Keyspace) : 0;
        }

        return !isOrderedEarly || (term.ReadLeases.TryExclude(keyspaces, now) & term.Caches.TryWithdraw(transaction, now));
    }

    /// <summary>Returns whether an outcome may be proposed now. Otherwise the call is rejected or must wait.</summary>
    private bool TryAdmit(CrossShardCall call, in Evaluation evaluation, bool hasChanges, bool changesOthers)
    {
        ref BatchRun run = ref call.Run;
        long otherReplies = call.Batch.ReplyBytes - (call.Outcome.Reply?.Length ?? 0);
        if (otherReplies > 0 && otherReplies + evaluation.Reply.Length > RespWriter.MaxReplyBytes)
            run.AnswerOverloaded("the replies to the concurrent transactions of this client are too large: run fewer at a time");
        else if (hasChanges && !admission.EnoughToWrite(run.Now))
            run.Answer(OperationStatus.NotEnoughReplicas);
        else if (changesOthers && term.FlushGate.FindObstacle() is { } obstacle)
            run.AnswerNotOnDisk(obstacle);
        else if ((changesOthers && run.Now.MonotonicMs < PauseUntilMs) || (hasChanges && !admission.HasCapacity(run.Now)))
            run.MustWait = true;
        else if (!Commands.ObserveReads(ref run, evaluation.Transaction))
            run.AnswerNoMemory();
        else
            return true;
        return false;
    }

    /// <summary>Reads are validated only after every write is locked, because they leave no lock themselves (invariant T6).</summary>
    private void Request(CrossShardCall call, CallPhase phase, Instant now)
    {
        call.Phase = phase;
        bool prepares = phase == CallPhase.Preparing;
        call.Peers.BeginRound(keepsVotes: !prepares);
        TransactionMessageKind kind = prepares ? TransactionMessageKind.Prepare : TransactionMessageKind.Validate;
        foreach (ShardPart part in call.Outcome.Parts)
        {
            if (part.HasChanges == prepares)
                call.Peers.Request(call, outbox, part.Shard, kind, part.Bytes, now);
        }
    }

    private void Conclude(CrossShardCall call, Instant now)
    {
        LocalReads.OnValidated(call.View);
        if (!call.IsPinned)
        {
            Counts.ReadOnly++;
            call.Run.AnswerCommand(call.Outcome.Reply, call.Outcome.Version);
            End(call, isCommitted: false);
        }
        else if (call.IsOverdue(now.MonotonicMs))
        {
            TimeOut(call);
        }
        else if (term.Stores?.TryStoreFirst(call) is true)
        {
            call.Phase = CallPhase.Storing;

            // The rows can overtake the client's earlier operations before the decision does.
            if (call.Number != 0)
                executor.Retained.BeforeWrite(call.Run, executor.Keyspaces.Find(StagingKeyspace.Name)!, KeysOf(call));
        }
        else if (!TryCommit(call, now))
        {
            Abort(call);
        }
    }

    /// <summary>Logs the home's changes, the reply and the decision as one mutation, or writes a rejection.</summary>
    private bool TryDecide(CrossShardCall call, Instant now)
    {
        ref BatchRun run = ref call.Run;
        CallOutcome outcome = call.Outcome;
        ReadOnlySpan<byte> recorded =
            call.Number != 0 && (outcome.Result == ShortReply.None || OtherKeys.IsFilter(outcome.Result)) ? outcome.Reply : [];
        run.Session = call.Number == 0 ? null : term.Copy.Sessions.Find(run.Header.Client);
        if (call is { HasLostSession: true, Number: not 0 } && run.Session is null)
        {
            // A new session would vouch for the client's later operations, which the evicted one may have recorded (invariant T7).
            run.AnswerOverloaded("the shard has too many clients to remember this one during the transaction: retry later");
            return false;
        }

        PrimaryKeyspace staging = executor.Keyspaces.Find(StagingKeyspace.Name)!;
        if (!executor.Sessions.TryRemember(ref run, staging, KeysOf(call), recorded.Length, out MutationOrigin origin))
            return false;
        RecordedCall session = new()
        {
            Keyspace = executor.Keyspaces.Find(call.Keyspace),
            RoutingHash = KeyHash.Compute(call.Key),
            Origin = origin,
            Result = outcome.Result,
            Reply = recorded,
        };
        (call.Phase, call.Batch.Writes) = (CallPhase.Deciding, true);
        long offset = decisions.Commit(call.Id, call.CreateDecision(), outcome.Changes, session, now);
        if (run.IsRefused(offset))
            return false;
        run.Wrote(offset);
        run.AnswerCommand(outcome.Reply, EntryVersion.Pack(term.Epoch, offset), hasWritten: true);
        return true;
    }

    /// <summary>Tells a participant to drop what it holds for a round that cannot commit.</summary>
    private void OnUnexpected(CrossShardCall? call, in TransactionMessage answer, Instant now)
    {
        if (Suspended.Contains(answer.Id))
            return;
        bool isVote = answer.Kind == TransactionMessageKind.Vote;
        if (isVote && call is null)
            decisions.OnVote(answer, now);
        else if (call is null ? answer.Kind == TransactionMessageKind.Fetched : isVote && !call.Peers.MayCommit(answer))
            outbox.Send(answer.Sender, new TransactionMessage(TransactionMessageKind.Abort, answer.Id) { Round = answer.Round });
    }
}
