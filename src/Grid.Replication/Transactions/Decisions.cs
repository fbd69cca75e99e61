using Grid.Formats.Transactions;
using Grid.Replication.Primary;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>The home's logged decisions. It announces each until every participant has applied it, and then deletes the record.</summary>
internal sealed class Decisions(PrimaryTerm term, TransactionLog log, Outbox outbox)
{
    /// <summary>How long a finished decision waits for the next one. Deleting its record alone costs a round of replication.</summary>
    private const int MaxLingerMs = 200;

    private readonly Dictionary<TransactionId, Decision> _open = [];

    /// <summary>The decisions that no participant needs. Their records are deleted with the next decision, or on a tick.</summary>
    private readonly List<TransactionId> _finished = [];

    /// <summary>The time from which a tick deletes the records of <see cref="_finished"/>.</summary>
    private long _forgetAtMs;

    /// <summary>The number of decisions that a participant may not have applied.</summary>
    public int Count => _open.Count;

    public bool IsEmpty => _open.Count == 0 && _finished.Count == 0;

    /// <summary>The number of decisions that were logged in this term.</summary>
    public long Logged { get; private set; }

    /// <summary>Commits a transaction. The caller must then call <see cref="Announce"/>.</summary>
    /// <returns>The offset of its mutation, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long Commit(TransactionId id, in DecisionRecord record, ReadOnlySpan<byte> changes, in RecordedCall call, Instant now)
    {
        long offset = log.Decide(id, record, changes, call, _finished, now);
        if (offset == PrimaryTerm.NoMemory)
            return offset;
        _finished.Clear();
        if (record.Parts.Length == 0)
            return offset;
        Logged++;
        Add(id, record, now);
        return offset;
    }

    /// <summary>Takes over a decision in the adopted log.</summary>
    public void Restore(TransactionId id, in DecisionRecord record, Instant now)
    {
        Add(id, record, now);
        Announce(id, now);
    }

    /// <summary>Sends a decision to its participants, if it has any, once it is durable (invariant T3).</summary>
    public void Announce(TransactionId id, Instant now)
    {
        if (_open.TryGetValue(id, out Decision? decision))
            SendCommits(id, decision, now);
    }

    /// <summary>Answers a vote for a transaction that is not running. Without a decision it never commits (invariant T4).</summary>
    public void OnVote(in TransactionMessage vote, Instant now)
    {
        if (_open.TryGetValue(vote.Id, out Decision? decision) && decision.IndexOf(vote.Sender) is >= 0 and var index)
        {
            SendCommit(vote.Id, decision, index, now);
            return;
        }

        TransactionMessage abort = new(TransactionMessageKind.Abort, vote.Id) { Round = vote.Round, Flags = vote.Flags };
        if (vote.Id.Epoch <= term.Epoch)
            outbox.SendWhenDurable(vote.Sender, abort, term.LogEnd, now);
    }

    public void OnResolved(in TransactionMessage message, Instant now)
    {
        if (!_open.TryGetValue(message.Id, out Decision? decision) || !decision.TryResolve(message.Sender) || decision.Unresolved > 0)
            return;
        _open.Remove(message.Id);
        if (_finished.Count == 0)
            _forgetAtMs = now.MonotonicMs + MaxLingerMs;
        _finished.Add(message.Id);
    }

    public void Tick(Instant now)
    {
        foreach ((TransactionId id, Decision decision) in _open)
        {
            if (decision.Timer.TryFire(now))
                SendCommits(id, decision, now);
        }

        if (_finished.Count > 0 && now.MonotonicMs >= _forgetAtMs && log.Forget(_finished) != PrimaryTerm.NoMemory)
            _finished.Clear();
    }

    private void Add(TransactionId id, in DecisionRecord record, Instant now) =>
        _open.Add(id, new Decision(record, term.LogEnd) { Timer = new ResendTimer(now), Unresolved = record.Parts.Length });

    private void SendCommits(TransactionId id, Decision decision, Instant now)
    {
        for (int i = 0; i < decision.Record.Parts.Length; i++)
        {
            if (!decision.IsResolved[i])
                SendCommit(id, decision, i, now);
        }
    }

    private void SendCommit(TransactionId id, Decision decision, int index, Instant now)
    {
        PreparedPart part = decision.Record.Parts[index];
        TransactionFlags flags = decision.Record.IsPersisted ? TransactionFlags.Persisted : TransactionFlags.None;
        outbox.SendWhenDurable(part.Shard, new(TransactionMessageKind.Commit, id) { Flags = flags, Argument = part.Version }, decision.Offset, now);
    }

    private sealed class Decision(DecisionRecord record, long offset)
    {
        public ResendTimer Timer;

        public DecisionRecord Record { get; } = record;

        public long Offset => offset;

        public bool[] IsResolved { get; } = new bool[record.Parts.Length];

        public int Unresolved { get; set; }

        public int IndexOf(int shard)
        {
            int index = Record.Parts.Length - 1;
            while (index >= 0 && Record.Parts[index].Shard != shard)
                index--;
            return index;
        }

        /// <summary>Returns false if the shard is no participant or has already answered.</summary>
        public bool TryResolve(int shard)
        {
            int index = IndexOf(shard);
            if (index < 0 || IsResolved[index])
                return false;
            IsResolved[index] = true;
            Unresolved--;
            return true;
        }
    }
}
