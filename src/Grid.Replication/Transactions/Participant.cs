using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>A primary's side of the transactions that other shards coordinate. See src/docs/internals/transactions.md.</summary>
internal sealed class Participant(PrimaryTerm term, PartExecutor parts, TransactionLog log, Outbox outbox, SilentShards silent)
{
    /// <summary>How long intents outlast the home's last request. They only prevent conflicts, so losing them is safe.</summary>
    public const int IntentMs = 2000;

    /// <summary>Requests of further transactions are dropped, and their homes repeat them.</summary>
    private const int MaxTransactions = 16_384;

    private const int MaxUnanswered = 64;

    private readonly Dictionary<TransactionId, Participation> _transactions = [];

    /// <summary>The commits that the next tick answers. No call waits for that, so the answers to one silo share a write.</summary>
    private readonly List<TransactionId> _unanswered = [];

    public bool IsEmpty => _transactions.Count == 0 && _unanswered.Count == 0;

    private LockTable Locks => term.Locks;

    /// <summary>Locks the keys of a prepare record in the adopted log, and asks its home for the outcome.</summary>
    public void Restore(StoredPrepare prepare, Instant now)
    {
        Participation transaction = new(prepare.Id, prepare.StartedMs, now)
        {
            MayWrite = true,
            Round = prepare.Round,
            Version = prepare.Version,
            Durability = prepare.IsPersisted ? TransactionFlags.Persisted : TransactionFlags.None,
            Timer = new ResendTimer(now),
        };
        _transactions.Add(prepare.Id, transaction);
        foreach ((string keyspace, byte[] key, bool isWritten) in prepare.Keys)
        {
            Locks.Restore(transaction, keyspace, KeyHash.Compute(key), isWritten);
            if (KeyPage.IsPage(keyspace, key))
                Locks.Restore(transaction, KeyPage.Parse(key));
        }

        Vote(transaction, now);
    }

    public void OnFetch(in TransactionMessage request, Instant now)
    {
        if (Enter(request, now) is not { IsPinned: false, Fetch: null } transaction)
            return;
        if (!request.Body.IsEmpty)
        {
            foreach (PartKey key in KeyFetches.KeysOf(request.Body))
                Claim(transaction, key, now);
        }

        if (transaction.IsGranted)
        {
            parts.Fetch(transaction, request.Body, now);
            return;
        }

        transaction.Fetch = request.Body.ToArray();
        Locks.Park(transaction);
        RejectIfHeldUp(transaction, now);
    }

    /// <summary>Answers a fetch whose turn has come.</summary>
    public void OnGranted(Participation transaction, Instant now)
    {
        if (transaction.Fetch is not { } request)
            return;
        (transaction.Fetch, transaction.RequestedAtMs) = (null, now.MonotonicMs);
        parts.Fetch(transaction, request, now);
    }

    public void OnPrepare(in TransactionMessage request, Instant now)
    {
        if (Enter(request, now) is not { } transaction)
            return;
        if (!transaction.IsPinned && !parts.TryPrepare(transaction, request.Body, now))
            return;
        transaction.Timer = new ResendTimer(now);
        Vote(transaction, now);
    }

    public void OnValidate(in TransactionMessage request, Instant now)
    {
        if (Enter(request, now) is { IsPinned: false } transaction && parts.TryValidate(transaction, request.Body, now))
            Remove(transaction);
    }

    /// <summary>Applies the prepare record that the decision names. Any other one comes from a repeated request (invariant T5).</summary>
    public void OnCommit(in TransactionMessage commit, Instant now)
    {
        if (_transactions.TryGetValue(commit.Id, out Participation? transaction))
        {
            bool isNamed = transaction.IsPinned && transaction.Version == commit.Argument;
            if (isNamed ? log.Commit(commit.Id, now) == PrimaryTerm.NoMemory : !TryUnprepare(transaction))
                return;
            Remove(transaction);
        }

        // A later answer shares its replication and its flush with other mutations.
        bool answersLater = !commit.IsPersisted && (!term.InSync.IsAlone || term.NeedsDisk);
        if (answersLater && _unanswered.Count < MaxUnanswered)
            _unanswered.Add(commit.Id);
        else
            SendResolved(commit.Id, commit.Flags, now);
    }

    public void OnAbort(in TransactionMessage abort)
    {
        if (_transactions.TryGetValue(abort.Id, out Participation? transaction) && transaction.Round <= abort.Round && TryUnprepare(transaction))
            Remove(transaction);
    }

    /// <summary>Answers commits, repeats votes and drops abandoned intents. A lock never times out (invariant T2).</summary>
    public void Tick(Instant now)
    {
        foreach (TransactionId id in _unanswered)
            SendResolved(id, TransactionFlags.None, now);
        _unanswered.Clear();
        foreach (Participation transaction in _transactions.Values)
        {
            if (transaction.IsPinned && transaction.Timer.TryFire(now))
                RepeatVote(transaction, now);
            else if (!transaction.IsPinned && now.MonotonicMs - transaction.RequestedAtMs >= IntentMs && !MayLinger(transaction, now))
                Remove(transaction);
            else if (transaction.Fetch is not null)
                RejectIfHeldUp(transaction, now);
        }
    }

    /// <summary>A listing restarts without its intents, and a large one needs them for longer. It keeps them while they delay no writer.</summary>
    private static bool MayLinger(Participation transaction, Instant now) =>
        transaction.PageVersion != 0 && now.MonotonicMs - transaction.RequestedAtMs < LockTable.MaxWaitMs && !transaction.IsAwaited;

    private void Claim(Participation transaction, in PartKey key, Instant now)
    {
        if (KeyPage.IsPage(key.Keyspace, key.Key))
        {
            Locks.ClaimForListing(transaction, KeyPage.Parse(key.Key));
            return;
        }

        ulong hash = KeyHash.Compute(key.Key);
        bool isExclusive = transaction.MayWrite && (key.IsWritten || transaction.HasConflicted || !parts.ReadMostly.Contains(hash));
        Locks.Claim(transaction, key.Keyspace, key.Key, hash, isExclusive, now);
    }

    private void SendResolved(TransactionId id, TransactionFlags flags, Instant now) =>
        outbox.SendWhenDurable(id.Home, new TransactionMessage(TransactionMessageKind.Resolved, id) { Flags = flags }, term.LogEnd, now);

    private void RepeatVote(Participation transaction, Instant now)
    {
        silent.OnAwaited(transaction.Id.Home, now);
        Vote(transaction, now);
    }

    private void RejectIfHeldUp(Participation transaction, Instant now)
    {
        if (silent.FindBlocker(transaction, LockTable.MaxWaitMs) is { } blocker)
            parts.RejectLocked(transaction, blocker, now);
    }

    /// <summary>Finds or creates the state for a request. The home has abandoned all lower rounds, including a prepare.</summary>
    /// <returns>Null if the request must be ignored.</returns>
    private Participation? Enter(in TransactionMessage request, Instant now)
    {
        if (!_transactions.TryGetValue(request.Id, out Participation? transaction))
        {
            if (_transactions.Count >= MaxTransactions)
                return null;
            bool mayWrite = (request.Flags & TransactionFlags.Exclusive) != 0;
            transaction = new Participation(request.Id, (long)request.Argument, now) { MayWrite = mayWrite };
            _transactions.Add(request.Id, transaction);
        }

        if (request.Round < transaction.Round)
            return null;
        if (request.Round > transaction.Round)
        {
            if (!TryUnprepare(transaction))
                return null;
            (transaction.Round, transaction.Fetch, transaction.Durability) = (request.Round, null, request.Flags & TransactionFlags.Persisted);
        }

        transaction.RequestedAtMs = now.MonotonicMs;
        return transaction;
    }

    private bool TryUnprepare(Participation transaction)
    {
        if (transaction.IsPinned && log.Abort(transaction.Id) == PrimaryTerm.NoMemory)
            return false;
        Locks.Unpin(transaction);
        return true;
    }

    private void Remove(Participation transaction)
    {
        _transactions.Remove(transaction.Id);
        Locks.Release(transaction);
    }

    /// <summary>A vote is also the request for the outcome, so it is sent even if it cannot support a commit (invariant T1).</summary>
    private void Vote(Participation transaction, Instant now)
    {
        bool lacksDisk = transaction.Durability == TransactionFlags.Persisted ? !outbox.CanPersist : term.FlushGate.FindObstacle() is not null;
        bool isDegraded = !term.InSync.IsEnough || lacksDisk;
        TransactionMessage vote = new(TransactionMessageKind.Vote, transaction.Id)
        {
            Round = transaction.Round,
            Argument = transaction.Version,
            Flags = transaction.Durability | (isDegraded ? TransactionFlags.Degraded : TransactionFlags.None),
        };
        long prepared = EntryVersion.Offset(transaction.Version);
        if (isDegraded)
            outbox.SendWhenCommitted(transaction.Id.Home, vote, prepared, now);
        else
            outbox.SendWhenDurable(transaction.Id.Home, vote, prepared, now, needsReplicas: true);
    }
}
