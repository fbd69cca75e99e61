using Grid.Formats.Transactions;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Primary;

/// <content>Connects the primary to the other shards of its transactions.</content>
public sealed partial class ShardPrimary
{
    /// <summary>The shard's transactions. Use it only under the copy's lock.</summary>
    internal ShardTransactions Transactions => _executor.Transactions;

    /// <summary>Lets commands use the keys of other shards. Call this before <see cref="Start"/>.</summary>
    internal void ConnectShards(IShardMessenger messenger) => Transactions.Connect(messenger);

    /// <summary>Handles a message from another shard. A primary that must not append drops it, and the sender repeats it.</summary>
    internal void OnMessage(ReadOnlySpan<byte> message, Instant now)
    {
        if (!IsStillPrimary() || !MayAdvanceTransactions(now))
            return;
        Transactions.OnMessage(TransactionMessage.Read(message), now);
        Transactions.Continue(now);
        AdvanceCommitted(now);
    }

    private bool MayAdvanceTransactions(Instant now) => !_down && (!IsSealed || IsFinishingTransactions(now)) && !IsUnconfirmed(now);

    /// <summary>
    /// Returns whether a sealed primary still lets its running calls end, and the batches that wait for keys. Otherwise they would end with
    /// the term, and the outcome of their batches would be unknown.
    /// </summary>
    private bool IsFinishingTransactions(Instant now) => _term.Locks.IsInUse
        && !(Transactions.Calls.IsEmpty && _executor.Waiting.IsEmpty)
        && now.MonotonicMs - _handOver?.SealedAtMs < _term.Options.SealedMs / 2;

    private void TickTransactions(Instant now)
    {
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
        Flush(now);
    }
}
