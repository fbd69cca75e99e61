using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>Executes a home's requests against a participant's store, and sends every answer except the vote.</summary>
/// <remarks>A request that must wait, for example for memory, gets no answer. The home repeats it.</remarks>
internal sealed class PartExecutor(
    PrimaryTerm term, CommandExecutor commands, TransactionLog log, Outbox outbox, WaitingReplies replies, IWriteAdmission admission)
{
    private readonly ReusableBuffer _answer = new();
    private readonly CallMemory _memory = new();

    public ReadMostlyKeys ReadMostly { get; } = new();

    /// <summary>Reads keys. The entries may be uncommitted, because their versions are validated later.</summary>
    public void Fetch(Participation owner, ReadOnlySpan<byte> request, Instant now)
    {
        Transaction transaction = commands.BeginPart(now);
        try
        {
            transaction.PageVersion = term.Locks.IssuePageVersion(owner);
            if (!request.IsEmpty)
                Serve(transaction, request);
            if (transaction.Misses is not null)
                _answer.Clear();
            BatchRun run = BeginRun(owner, now);
            TransactionMessage fetched = new(TransactionMessageKind.Fetched, owner.Id) { Round = owner.Round };
            if (term.Stores?.Gate.TryPassPart(ref run, transaction) is false)
                Reject(owner, run);
            else
                outbox.SendWhenVisible(owner.Id.Home, fetched with { Body = _answer.Buffer.Span }, LastOffsetOf(transaction), now);
        }
        catch (OutOfMemoryException)
        {
            _answer.Clear();
            BatchRun run = BeginRun(owner, now);
            run.AnswerNoMemory();
            Reject(owner, run);
        }
        finally
        {
            End(now);
        }
    }

    /// <summary>Returns the highest offset that the result of a fetch may depend on.</summary>
    private long LastOffsetOf(Transaction transaction)
    {
        long last = transaction.HasScanned ? term.LogEnd : 0;
        foreach (Entry entry in transaction.Entries)
        {
            bool hasVersion = entry.StoredState == EntryState.Live && entry.Keyspace != StagingKeyspace.Name;
            last = Math.Max(last, hasVersion ? EntryVersion.Offset(entry.Version) : term.LogEnd);
        }

        return last;
    }

    private void Serve(Transaction transaction, ReadOnlySpan<byte> request)
    {
        using CallMemory.Scope memory = _memory.Begin(commands.Host.Memory);
        KeyFetches.Serve(transaction, request, _answer.Buffer);

        // The answer is copied to a message and to a queue.
        CallMemory.Check(2L * _answer.Buffer.Length);
    }

    /// <summary>Checks that the keys of a part are as the home has read them, and that no transaction is about to change them.</summary>
    public bool TryValidate(Participation owner, ReadOnlySpan<byte> part, Instant now)
    {
        BatchRun run = BeginRun(owner, now);
        Transaction transaction = commands.BeginPart(now);
        try
        {
            if (!TryLoad(owner, run, transaction, part, PartCheck.Unlocked))
                return false;
            foreach (Entry entry in transaction.Entries)
            {
                if (term.Locks.IsLockedFor(entry))
                    return Conflict(owner, entry, now);
            }

            if (!TryObserve(ref run, transaction))
                return Reject(owner, run);
            NoteUses(owner, transaction);
            TransactionMessage validated = new(TransactionMessageKind.Validated, owner.Id) { Round = owner.Round, Flags = owner.Durability };
            long observed = run.Observed;
            if (owner.MayWrite)
                outbox.SendWhenDurable(owner.Id.Home, validated, observed, now);
            else
                outbox.SendWhenCommitted(owner.Id.Home, validated, observed, now);
            return true;
        }
        finally
        {
            End(now);
        }
    }

    /// <summary>Checks a part, locks its keys and logs it. It never waits for a key, because the transaction holds locks elsewhere.</summary>
    public bool TryPrepare(Participation owner, ReadOnlySpan<byte> part, Instant now)
    {
        BatchRun run = BeginRun(owner, now);
        if (!IsWritable(ref run, owner))
            return Reject(owner, run);
        Transaction transaction = commands.BeginPart(now);
        try
        {
            if (!TryLoad(owner, run, transaction, part, PartCheck.Locking))
                return false;
            transaction.DemandWritable();
            if (term.Stores?.Gate.TryPassPart(ref run, transaction) is false)
                return Reject(owner, run);
            NoteUses(owner, transaction);
            term.Locks.Claim(owner, transaction, isExclusive: false, now);
            if (!owner.IsGranted)
                return Conflict(owner, entry: null, now);
            if (!TryObserve(ref run, transaction)
                || !commands.TryEncodePart(ref run, transaction, new TransactionPart(part).Exemption, out ReadOnlySpan<byte> changes))
            {
                return Reject(owner, run);
            }

            PrepareRecord record = new()
            {
                IsPersisted = owner.Durability == TransactionFlags.Persisted,
                Round = owner.Round,
                StartedMs = owner.StartedMs,
                Changes = changes,
            };
            long offset = log.Prepare(owner.Id, record, transaction);
            if (run.IsRefused(offset))
                return Reject(owner, run);
            owner.Version = EntryVersion.Pack(term.Epoch, offset);
            commands.Pin(owner);
            return true;
        }
        catch (CommandException error)
        {
            run.AnswerCommand(Encoding.UTF8.GetBytes($"-{error.Message}\r\n"), version: 0);
            return Reject(owner, run);
        }
        finally
        {
            End(now);
        }
    }

    /// <summary>Ends a call that waits for a lock.</summary>
    public void RejectLocked(Participation owner, LockOwner blocker, Instant now)
    {
        BatchRun run = BeginRun(owner, now);
        LockGate.AnswerLocked(run, blocker);
        Reject(owner, run);
    }

    private BatchRun BeginRun(Participation owner, Instant now) => new(_answer.Buffer, default, term.Copy.Name.Silo, now)
    {
        Round = owner.LedgerRound,
        IsOverdue = now.MonotonicMs - owner.WaitsSinceMs >= WaitingWrites.MaxWaitMs,
    };

    private void End(Instant now)
    {
        commands.End(now);
        _answer.Clear();
    }

    private bool IsWritable(ref BatchRun run, Participation owner)
    {
        if (!admission.EnoughToWrite(run.Now))
            run.Answer(OperationStatus.NotEnoughReplicas);
        else if ((owner.Durability == TransactionFlags.Persisted ? replies.WhyNotPersisted() : term.FlushGate.FindObstacle()) is { } reason)
            run.AnswerNotOnDisk(reason);
        else
            return admission.HasCapacity(run.Now);
        return false;
    }

    private bool TryLoad(Participation owner, in BatchRun run, Transaction transaction, ReadOnlySpan<byte> part, PartCheck check)
    {
        transaction.PageVersion = owner.PageVersion;
        PartConflict conflict;
        try
        {
            if (PartLoader.TryLoad(transaction, part, check, out conflict))
                return true;
        }
        catch (OutOfMemoryException)
        {
            run.AnswerNoMemory();
            return Reject(owner, run);
        }

        // The home repeats the request until this shard's clock has reached the expiry too.
        if (conflict.IsEarly)
            return false;
        if (conflict.Entry is not null)
            return Conflict(owner, conflict.Entry, run.Now);
        Answer(owner, TransactionMessageKind.Misrouted);
        return false;
    }

    private void NoteUses(Participation owner, Transaction transaction)
    {
        if (!owner.MayWrite)
            return;
        foreach (Entry entry in transaction.Entries)
        {
            if (entry.IsChanged)
                ReadMostly.NoteWritten(entry.Hash);
            else
                ReadMostly.NoteRead(entry.Hash);
        }
    }

    private bool TryObserve(ref BatchRun run, Transaction transaction)
    {
        if (commands.ObserveReads(ref run, transaction))
            return true;
        run.AnswerNoMemory();
        return false;
    }

    private bool Conflict(Participation owner, Entry? entry, Instant now)
    {
        if (entry is not null && !KeyPage.IsPage(entry.Keyspace, entry.Key))
            term.Locks.Conflicts.Add(entry.Keyspace, entry.Key, now.MonotonicMs);
        owner.HasConflicted = true;
        Answer(owner, TransactionMessageKind.Conflict);
        return false;
    }

    /// <summary>Sends the rejection that a run has written. Without one, the part waits.</summary>
    private bool Reject(Participation owner, in BatchRun run)
    {
        if (run.Reply.Length > 0)
            Answer(owner, TransactionMessageKind.Rejected, run.Reply.Span);
        _answer.Clear();
        if (!run.MustWait)
            return false;
        if (owner.WaitsSinceMs is null)
            (owner.WaitsSinceMs, owner.LedgerRound) = (run.Now.MonotonicMs, term.Ledger.NextRound);
        term.Ledger.AwaitCapacity(term.Account);
        return false;
    }

    private void Answer(Participation owner, TransactionMessageKind kind, ReadOnlySpan<byte> body = default) =>
        outbox.Send(owner.Id.Home, new TransactionMessage(kind, owner.Id) { Round = owner.Round, Body = body });
}
