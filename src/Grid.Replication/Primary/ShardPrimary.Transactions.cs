using Grid.Formats.Transactions;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Primary;

/// <content>Connects the primary to the other shards of its transactions.</content>
public sealed partial class ShardPrimary
{
    /// <summary>
    /// Whether the changes of a committed transaction may not have been sent to the replicas. They already have the prepare record, so the
    /// changes leave with the next mutation, with the first read that needs them, or on the next tick.
    /// </summary>
    private bool _hasUnsentResolution;

    /// <summary>The shard's transactions. Use it only under the copy's lock.</summary>
    internal ShardTransactions Transactions => _executor.Transactions;

    /// <summary>Lets commands use the keys of other shards. Call this before <see cref="Start"/>.</summary>
    internal void ConnectShards(IShardMessenger messenger) => Transactions.Connect(messenger);

    /// <summary>Handles another shard's message. A primary that must not append drops it, and the sender repeats it.</summary>
    /// <returns>Whether the caller must <see cref="Flush"/> after its last message.</returns>
    internal bool OnMessage(ReadOnlySpan<byte> message, Instant now)
    {
        if (!IsStillPrimary() || !MayAdvanceTransactions(now))
            return false;
        TransactionMessage read = TransactionMessage.Read(message);
        (long end, int replies) = (LogEnd, RepliesWaiting);
        Transactions.OnMessage(read, now);
        bool isResolution = read.Kind == TransactionMessageKind.Commit && !read.IsPersisted && _watchers.Count == 0 && !IsSealed;
        if (isResolution)
            (end, replies, _hasUnsentResolution) = (LogEnd, RepliesWaiting, true);
        Transactions.Continue(now);
        bool needsReplicas = LogEnd != end || RepliesWaiting != replies;
        AdvanceCommitted(now);
        _watchers.OnTransactionsAdvanced(now);
        return needsReplicas;
    }

    private bool MayAdvanceTransactions(Instant now) => !_down && (!IsSealed || IsFinishingTransactions(now)) && !IsUnconfirmed(now);

    /// <summary>
    /// Returns whether a sealed primary still lets its running calls end, and the batches that wait for keys. Otherwise they would end with
    /// the term, and the outcome of their batches would be unknown.
    /// </summary>
    private bool IsFinishingTransactions(Instant now) => _term.Locks.IsInUse
        && !(Transactions.Calls.IsEmpty && _executor.Waiting.IsEmpty)
        && now.MonotonicMs - _handOver?.SealedAtMs < MaxSealedMs / 2;

    private void TickTransactions(Instant now)
    {
        if (_hasUnsentResolution)
            Flush(now);
        _hasUnsentResolution = false;
        if ((Transactions.IsIdle && !Transactions.CanContinue) || !MayAdvanceTransactions(now))
            return;
        Transactions.Tick(now);
        ContinueTransactions(now);
    }

    private void ResumeTransactions(Instant now)
    {
        if (Transactions.Calls.IsEmpty || !MayAdvanceTransactions(now))
            return;
        Transactions.Coordinator.Resume(now);
        ContinueTransactions(now);
    }

    private void ContinueTransactions(Instant now)
    {
        Transactions.Continue(now);
        AdvanceCommitted(now);
        _watchers.OnTransactionsAdvanced(now);
        Flush(now);
    }
}
