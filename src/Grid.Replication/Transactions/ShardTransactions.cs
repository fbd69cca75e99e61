using Grid.Formats.Transactions;
using Grid.Replication.HotKeys;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>
/// A primary's part in transactions across shards, as their home and as a participant. The protocol and its invariants are in
/// src/docs/internals/transactions.md.
/// </summary>
/// <remarks>Guarded by the copy's lock.</remarks>
internal sealed class ShardTransactions
{
    private readonly PrimaryTerm _term;
    private readonly BatchExecutor _executor;
    private readonly Outbox _outbox;
    private readonly Decisions _decisions;
    private readonly Participant _participant;

    public ShardTransactions(PrimaryTerm term, BatchExecutor executor, WaitingReplies replies, IWriteAdmission admission)
    {
        (_term, _executor, _outbox, Calls) = (term, executor, new Outbox(term, replies), new RunningCalls(term));
        TransactionLog log = new(term, executor.Keyspaces, executor.Entries, executor.Limits);
        _decisions = new Decisions(term, log, _outbox);
        PartExecutor parts = new(term, executor.Commands, log, _outbox, replies, admission);
        _participant = new Participant(term, parts, log, _outbox, executor.SilentShards);
        executor.Sessions.Evicted = Calls.OnSessionEvicted;
        Coordinator = new Coordinator(term, executor, Calls, _decisions, _outbox, admission);
    }

    public RunningCalls Calls { get; }

    public Coordinator Coordinator { get; }

    /// <inheritdoc cref="Coordinator.PauseUntilMs"/>
    public long PauseUntilMs
    {
        get => Coordinator.PauseUntilMs;
        set => Coordinator.PauseUntilMs = value;
    }

    /// <summary>The transactions of this home that change other shards, and have begun to prepare but are not applied everywhere.</summary>
    public int InFlight => Calls.ToArray().Count(static call => call.IsInFlight) + _decisions.Count;

    /// <inheritdoc cref="Decisions.Logged"/>
    public long Decided => _decisions.Logged;

    public FrequentKeys Conflicts => _term.Locks.Conflicts;

    public TransactionCounts Counts => Coordinator.Counts;

    /// <summary>Whether no transaction needs a tick.</summary>
    public bool IsIdle =>
        Calls.IsEmpty && _participant.IsEmpty && _decisions.IsEmpty && _executor.Commands.Reserved.IsEmpty && _executor.SilentShards.IsEmpty;

    /// <summary>Whether <see cref="Continue"/> has work.</summary>
    public bool CanContinue => _term.Locks.HasGranted || Calls.WakesBatches || _executor.Stores.IsDue;

    /// <summary>Lets commands use the keys of other shards.</summary>
    public void Connect(IShardMessenger messenger) => (_outbox.Messenger, _executor.Commands.Coordinator) = (messenger, Coordinator);

    /// <summary>Takes over the locks and decisions of the adopted copy. Call this after the barrier, before anything is served.</summary>
    public void Restore(Instant now)
    {
        TransactionRecords records = TransactionRecords.Read(_term.Copy.Store);
        foreach (StoredPrepare prepare in records.Prepares)
            _participant.Restore(prepare, now);
        foreach ((TransactionId id, DecisionRecord decision) in records.Decisions)
            _decisions.Restore(id, decision, now);
        _term.Copy.Store.WriteLocks = _term.Locks.Written;
    }

    public void OnMessage(in TransactionMessage message, Instant now)
    {
        _executor.SilentShards.OnMessage(message.Sender);
        switch (message.Kind)
        {
            case TransactionMessageKind.Fetch:
                _participant.OnFetch(message, now);
                break;
            case TransactionMessageKind.Prepare:
                _participant.OnPrepare(message, now);
                break;
            case TransactionMessageKind.Validate:
                _participant.OnValidate(message, now);
                break;
            case TransactionMessageKind.Commit:
                _participant.OnCommit(message, now);
                break;
            case TransactionMessageKind.Abort:
                _participant.OnAbort(message);
                break;
            case TransactionMessageKind.Resolved:
                _decisions.OnResolved(message, now);
                break;
            default:
                Coordinator.OnAnswer(message, now);
                break;
        }
    }

    public void Tick(Instant now)
    {
        if (IsIdle)
            return;
        _executor.SilentShards.Tick(_outbox, now);
        Coordinator.Tick(now);
        _participant.Tick(now);
        _decisions.Tick(now);
        _executor.Commands.Reserved.Tick(now);
    }

    /// <summary>Continues the transactions and the batches that have obtained their keys, and the backing stores.</summary>
    public void Continue(Instant now)
    {
        while (CanContinue)
        {
            while (_term.Locks.TryTakeGranted(out LockOwner? owner))
            {
                if (owner is CrossShardCall call)
                    Coordinator.Advance(call, now);
                else if (owner is Participation participation)
                    _participant.OnGranted(participation, now);
                else
                    Calls.WakesBatches = true;
            }

            bool wakes = Calls.WakesBatches && !_executor.Waiting.IsEmpty;
            Calls.WakesBatches = false;
            if (wakes)
                _executor.ContinueWaiting(now);
            if (_executor.Stores.IsDue)
                _executor.Stores.Advance(now);
        }
    }
}
