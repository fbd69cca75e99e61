using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Fetching;
using Grid.Replication.Stores;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// Executes the operations of a batch against the primary's copy, and passes the reply to <see cref="WaitingReplies"/> with the highest
/// offset that it depends on. The caller has already admitted and ordered the batch.
/// </summary>
internal sealed partial class BatchExecutor
{
    /// <summary>The reply size after which the rest of a batch is skipped as overloaded, for the client to resend.</summary>
    public const int ReplyBytesMax = 66 << 20;

    /// <summary>The space that is assumed for a result of unknown size.</summary>
    private const int MinFreeReplyBytes = 64 << 10;

    /// <summary>The range of the buffer space that is reserved for each result.</summary>
    private const int ResultBytesMin = 64;
    private const int ResultBytesMax = 1024;

    private readonly PrimaryTerm _term;
    private readonly WaitingReplies _replies;
    private readonly IWriteAdmission _admission;
    private readonly Deduplicator _sessions;
    private readonly LogStall _logStall;
    private readonly LockGate _gate;

    /// <summary>The recent result size, used to size reply buffers so that they rarely have to grow.</summary>
    private int _resultBytes = ResultBytesMin;

    public BatchExecutor(PrimaryTerm term, LinkTable links, WaitingReplies replies, ClientOrder clients, IWriteAdmission admission)
    {
        _term = term;
        _replies = replies;
        _admission = admission;
        RecordedReplies = new ReplyBudget(term, clients);
        ResultLog results = new(term, this);
        Retained = new RetainedResults(term, results, bytes => Commands!.Host.Memory.HasRoomFor(bytes));
        _sessions = new Deduplicator(term, RecordedReplies, new SessionRetention(term, clients), Retained, results);
        Keyspaces = new KeyspaceTable(term);
        Entries = new EntryWriter(term, _sessions);
        Limits = new MemoryLimits(term, links, Keyspaces, new Evictor(term, Keyspaces, Entries, admission));
        _logStall = new LogStall(term);
        Waiting = new WaitingWrites(term, duplicate => Transactions!.Calls.TryHold(duplicate));
        PlainSets = new PlainSetWriter(term, Limits, Retained, admission);
        SilentShards = new SilentShards(term.Locks);
        _gate = new LockGate(term.Locks, SilentShards);
        Stores = new ShardStores(term, this, replies, admission);
        Commands = new CommandExecutor(term, Keyspaces, Entries, _sessions, Limits, _gate, Stores);
        Transactions = new ShardTransactions(term, this, replies, admission);
        Expiry = new ActiveExpiry(term, Keyspaces, Entries);
        Prefetcher = new RequestPrefetcher(Keyspaces);
    }

    public ReplyBudget RecordedReplies { get; }

    public RetainedResults Retained { get; }

    /// <summary>The writes that lacked replicas. Their clients send them again, so later writes must not overtake them.</summary>
    public DeferredOperations Rejected { get; } = new();

    public KeyspaceTable Keyspaces { get; }

    public EntryWriter Entries { get; }

    public PlainSetWriter PlainSets { get; }

    public MemoryLimits Limits { get; }

    public WaitingWrites Waiting { get; }

    public CommandExecutor Commands { get; }

    public Deduplicator Sessions => _sessions;

    public ShardTransactions Transactions { get; }

    public ShardStores Stores { get; }

    public SilentShards SilentShards { get; }

    public ActiveExpiry Expiry { get; }

    public RequestPrefetcher Prefetcher { get; }

    public void ExecuteBatch(object token, in BatchBytes request, in RequestHeader header, int operations, Instant now)
    {
        if (ClosingNotice.Is(header, operations))
            _sessions.OnClosed(header.Client);
        int resultBytes = (int)Math.Min((long)operations * _resultBytes, 1 << 20);
        PooledBuffer reply = PooledBuffer.RentRecyclable(ReplyHeader.Length + OperationResult.OverheadMax + resultBytes);
        new ReplyHeader(BatchStatus.Ok, _term.Epoch, 0, operations).Write(reply);
        BatchRun run = new(reply, header, _term.Copy.Name.Silo, now);
        if (Waiting.Holds(header.Client) || !TryFinish(token, request, operations, ref run))
            Waiting.Add(token, request, run);
    }

    /// <summary>Executes the only operation of a direct run. Returns false if it was rejected or would have to wait, and had no effect.</summary>
    public bool TryExecuteDirectly(ref BatchRun run, in Operation operation)
    {
        FixRouting(ref run);
        if (run.NeedsRoutingCheck)
            return false;
        ExecuteOperation(ref run, operation);
        return !run.MustWait && run.Reply.Span[0] == (byte)OperationStatus.Ok;
    }

    /// <summary>Continues the batches that wait for room or for another thread.</summary>
    public void ContinueWaiting(Instant now) => Waiting.Continue(
        (object token, PooledBuffer request, ref BatchRun run) =>
        {
            (run.Now, run.MustWait, run.Appended, run.EnoughToWrite, run.HidesExpired) = (now, false, false, null, false);
            run.HasYielded = false;
            try
            {
                return TryFinish(token, request, RequestHeader.ReadCount(request.Span), ref run);
            }
            catch (MalformedException malformed)
            {
                _term.Output.Reply(token, ReplyHeader.Refusal(BatchStatus.Malformed, _term.Epoch, malformed.Message));
                return true;
            }
        },
        now.MonotonicMs);

    /// <summary>Rejects the waiting batches and drops the retained results, at the end of the term.</summary>
    public void Close(string reason)
    {
        Retained.Release();
        Waiting.RefuseAll(reason);
    }

    /// <summary>Replies to a batch once it has been executed and its calls across shards have ended.</summary>
    public void ReplyIfComplete(OpenBatch batch, Instant now)
    {
        if (!batch.IsComplete)
            return;
        Reply(batch.Token!, batch.Assemble(_term), batch.Run, now);
        batch.RejectDuplicates(_term);
    }

    /// <summary>Executes the remaining operations of a batch and replies, unless one of them must wait.</summary>
    private bool TryFinish(object token, in BatchBytes request, int operations, ref BatchRun run)
    {
        ref readonly RequestHeader header = ref run.Header;
        (PooledBuffer reply, Instant now) = (run.Reply, run.Now);
        if (header.FirstOperation != 0)
            run.Session = _term.Copy.Sessions.Find(header.Client);
        if (header.Durability != WriteDurability.Primary)
            run.DiskProblem = header.Durability == WriteDurability.Persisted ? _replies.WhyNotPersisted() : _term.WriteGate.FindObstacle();
        FixRouting(ref run);
        OperationRun alike = default;
        try
        {
            OperationReader reader = new(request.Span, operations);
            for (int skipped = 0; skipped < run.Executed; skipped++)
                reader.TryRead(out _);
            while (TryExecutePlainSets(ref run, ref reader, out OperationRun executed) || TryExecuteNext(ref run, ref reader, out executed))
                CountAlike(token, ref alike, executed);
            if (run.MustWait)
            {
                run.Executed = operations - reader.Left - 1;
                CountAlike(token, ref alike, default);
                return false;
            }
        }
        catch (MalformedException) when (!run.Writes && run.Open is null)
        {
            reply.Release();
            throw;
        }
        catch (MalformedException malformed)
        {
            reply.Release();
            reply = ReplyHeader.Refusal(
                BatchStatus.Indeterminate, _term.Epoch, $"The batch is corrupt after operations that were applied: {malformed.Message}");
            run.Open = null;
        }

        CountAlike(token, ref alike, default);
        NoteResultBytes(reply.Length / Math.Max(operations, 1));
        if (run.Open is { } open)
        {
            open.Close(token, run);
            ReplyIfComplete(open, now);
        }
        else
        {
            Reply(token, reply, run, now);
        }

        return true;
    }

    private void FixRouting(ref BatchRun run)
    {
        run.NeedsRoutingCheck = Commands.KeyCheck?.BeginBatch(run.Header) ?? false;
        run.Following = Commands.KeyCheck?.Routing is { Followed: not null } routing ? routing : null;
        run.Unique = Commands.KeyCheck?.Routing.Unique;
        Stores.Follow(Commands.KeyCheck?.Routing ?? KeyspaceRouting.Initial, run.Now);
    }

    private void Reply(object token, PooledBuffer reply, in BatchRun run, Instant now)
    {
        ref readonly RequestHeader header = ref run.Header;
        if (run.LacksReplicas && reply.Span[1] == (byte)BatchStatus.Ok)
            ReplyHeader.PatchRefusedForReplicas(reply);
        Retained.OnExecuted(run);
        _term.Output.NoteExecuted(token, run.Appended ? _term.LogEnd : 0);
        bool needsReplicas = run.Writes && header.Durability != WriteDurability.Primary;
        bool needsLease = !(run.Appended && needsReplicas) && (run.MeansToWrite || !header.Committed);

        // A reply before the commit also fixes the order of the earlier mutations, whatever their keyspaces.
        bool mayBeMissed = run.Writes && !needsReplicas
            && (!_term.ReadLeases.TryExclude(KeyspaceBits.All, now) || _term.Caches.HeldByAll(now) < _term.LogEnd);
        PendingReply pending = new(token, reply, run.MayBeApplied, needsReplicas, needsLease) { ReadersNeed = mayBeMissed ? _term.LogEnd : 0 };
        if (run.NeedsDisks)
            _replies.ReplyWhenPersisted(pending, run.Observed, now);
        else if (needsReplicas || run.NeedsJournal)
            _replies.ReplyWhenCommitted(_term.WriteGate.Request(pending, now), run.Observed, now);
        else
            _replies.ReplyWhenCommitted(pending, run.Observed, now);
    }

    private bool TryExecutePlainSets(ref BatchRun run, ref OperationReader reader, out OperationRun executed)
    {
        executed = reader.IsAtSet(out ReadOnlySpan<byte> name, out ReadOnlySpan<byte> operations)
            && Keyspaces.Find(name) is { } keyspace && _term.Stores?.Gate.Deferred.Concern(run.Header) is not true
            && !Rejected.Concern(run.Header)
            ? new OperationRun(keyspace.Data, OperationKind.Set, OperationStatus.Ok, PlainSets.Execute(ref run, ref reader, keyspace, operations))
            : default;
        return executed.Count > 0;
    }

    /// <returns>False at the end of the batch, or if the operation must wait.</returns>
    private bool TryExecuteNext(ref BatchRun run, ref OperationReader reader, out OperationRun executed)
    {
        executed = default;
        if (!reader.TryRead(out Operation operation))
            return false;
        int at = run.Reply.Length;
        run.IsRecorded = false;
        run.OtherKeys = 0;
        PrimaryKeyspace? keyspace = ExecuteOperation(ref run, operation);
        if (run.MustWait)
            return false;
        if (run.Waiter is not null)
            _gate.Leave(ref run);

        // A call that crosses shards has left the batch without a result. A deferred operation is counted when it runs.
        if (run.Reply.Length == at || (run.LacksReplicas && Obstacle.IsDeferralAt(run.Reply.Span[at..])))
            return true;
        if (run.HidesExpired)
            run.RefuseToHide(at);
        if (!run.IsRecorded)
            Retained.Add(ref run, operation, run.Reply.Span[at..]);
        executed = new OperationRun(keyspace?.Data, operation.Kind, (OperationStatus)run.Reply.Span[at], 1);
        return true;
    }

    /// <summary>Updates the result size estimate. It grows immediately and shrinks slowly, because reads and writes alternate.</summary>
    private void NoteResultBytes(int bytes) =>
        _resultBytes = Math.Clamp(Math.Max(bytes + 1, _resultBytes - (_resultBytes >> 6)), ResultBytesMin, ResultBytesMax);

    /// <summary>Extends the current run of similar operations, or reports it and starts a new one.</summary>
    private void CountAlike(object token, ref OperationRun alike, in OperationRun next)
    {
        if (next.Count > 0 && next.Keyspace == alike.Keyspace && next.Kind == alike.Kind && next.Status == alike.Status)
        {
            alike = alike with { Count = alike.Count + next.Count };
            return;
        }

        if (alike.Count > 0)
            _term.Output.CountOperations(token, alike.Keyspace, alike.Kind, alike.Status, alike.Count);
        alike = next;
    }

    /// <returns>The operation's keyspace, or null if it does not exist.</returns>
    private PrimaryKeyspace? ExecuteOperation(ref BatchRun run, in Operation operation)
    {
        PrimaryKeyspace? keyspace = Keyspaces.Find(operation.Keyspace);
        if (run.Reply.Length > ReplyBytesMax || !HasRoomFor(run.Reply, MinFreeReplyBytes))
        {
            run.Answer(OperationStatus.Overloaded);
            return keyspace;
        }

        if (operation.IsRefused)
        {
            BatchRun.AnswerRefused(run.Reply);
            return keyspace;
        }

        // A running call always has a claim.
        if (_term.Locks.IsInUse && !Transactions.Calls.TryPass(ref run, operation))
            return keyspace;
        if (run.Header.Repeats && _sessions.AnswerRepeated(ref run, keyspace, operation))
            return keyspace;
        if (run.NeedsRoutingCheck && Reject(ref run, keyspace, operation))
            return keyspace;
        if (run.Following is not null && run.IsBarredByLink(keyspace, operation))
            return keyspace;
        BackedShard? backing = _term.Stores?.Find(keyspace, operation);
        if (_term.Locks.IsInUse && !Stores.Gate.SkipsLocks(run, backing, operation) && !_gate.TryPass(ref run, keyspace, operation))
            return keyspace;
        if (_term.Stores is not null && !Stores.Gate.TryPass(ref run, backing, operation))
            return keyspace;
        switch (operation.Kind)
        {
            case OperationKind.Get or OperationKind.Peek:
                ExecuteRead(ref run, keyspace, backing, operation);
                break;
            case OperationKind.Scan:
                ExecuteScan(ref run, keyspace, operation);
                break;
            case OperationKind.Statistics:
                ExecuteStatistics(ref run, keyspace, backing);
                break;
            case OperationKind.ReadCommand:
                Commands.Execute(ref run, keyspace, operation);
                break;
            case OperationKind.Changes:
                run.Answer(OperationStatus.Invalid);
                break;
            default:
                ExecuteWriteInOrder(ref run, keyspace, backing, operation);
                keyspace ??= Keyspaces.Find(operation.Keyspace);
                Limits.NoteChanged(keyspace, run.Now);
                break;
        }

        return keyspace;
    }

    private void ExecuteWriteInOrder(ref BatchRun run, PrimaryKeyspace? keyspace, BackedShard? backing, in Operation operation)
    {
        bool needsReplicas = run.Durability != WriteDurability.Primary;
        bool isBlocked = needsReplicas && Rejected.Blocks(run.Header, operation);
        if (isBlocked)
        {
            run.MeansToWrite = true;
            run.LacksReplicas = true;
            run.Answer(OperationStatus.NotEnoughReplicas);
        }
        else
        {
            ExecuteWrite(ref run, keyspace, backing, operation);
        }

        if (isBlocked || (needsReplicas && run.EnoughToWrite == false))
            Rejected.Add(run.Header, operation, run.Now.MonotonicMs);
    }

    /// <summary>Returns whether a reply can take more bytes. A buffer grows to at most twice its contents.</summary>
    private bool HasRoomFor(PooledBuffer reply, int bytes) =>
        bytes <= reply.Capacity - reply.Length || Commands.Host.Memory.HasRoomFor(2L * (reply.Length + bytes));

    /// <summary>Writes the rejection and returns true if the routing does not allow an operation.</summary>
    private bool Reject(ref BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        string name = keyspace?.Data.Name ?? Encoding.UTF8.GetString(operation.Keyspace);
        OperationStatus status = Commands.KeyCheck!.Check(run.Header.RoutingVersion, name, operation);
        if (status == OperationStatus.Invalid && Commands.KeyCheck!.Explain(run.Header.RoutingVersion, name) is { } error)
            new OperationResult { Status = status, HasValue = true, Value = Encoding.UTF8.GetBytes(error) }.Write(run.Reply);
        else if (status != OperationStatus.Ok)
            run.Answer(status);
        return status != OperationStatus.Ok;
    }

    /// <summary>Consecutive operations of a batch with the same keyspace, kind and status.</summary>
    private readonly record struct OperationRun(Keyspace? Keyspace, OperationKind Kind, OperationStatus Status, int Count);
}
