using Grid.Formats.Transactions;
using Grid.Replication.CommandStream;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Continues transactions and backing store calls when a message, an outcome or a tick arrives, provided that the primary may append.
/// </summary>
internal sealed class TransactionDriver(
    PrimaryTerm term,
    BatchExecutor executor,
    WaitingReplies replies,
    Watchers watchers,
    Committer committer,
    LinkSender sender,
    PlannedHandOver handOver,
    PauseDetector pause)
{
    /// <summary>
    /// Whether the changes of a committed transaction may not have been sent to the replicas. They already have the prepare record, so the
    /// changes leave with the next mutation, with the first read that needs them, or on the next tick.
    /// </summary>
    public bool HasUnsentResolution { get; private set; }

    /// <summary>
    /// Whether calls are running or batches wait for keys. A sealed primary lets them end for a while. Otherwise they would end with the
    /// term, and the outcome of their batches would be unknown.
    /// </summary>
    public bool HasOpenTransactions => term.Locks.IsInUse && !(executor.Transactions.Calls.IsEmpty && executor.Waiting.IsEmpty);

    /// <summary>Handles another shard's message. A primary that must not append drops it, and the sender repeats it.</summary>
    /// <returns>Whether the caller must <see cref="ShardPrimary.Flush"/> after its last message.</returns>
    public bool OnMessage(ReadOnlySpan<byte> message, Instant now)
    {
        if (!MayAdvance(now))
            return false;
        TransactionMessage read = TransactionMessage.Read(message);
        long end = term.LogEnd;
        int waiting = replies.Count;
        executor.Transactions.OnMessage(read, now);
        bool isResolution = read.Kind == TransactionMessageKind.Commit && !read.IsPersisted && watchers.Count == 0 && !handOver.IsSealed;
        if (isResolution)
        {
            end = term.LogEnd;
            waiting = replies.Count;
            HasUnsentResolution = true;
        }

        executor.Transactions.Continue(now);
        bool needsReplicas = term.LogEnd != end || replies.Count != waiting;
        committer.Advance(now);
        watchers.OnTransactionsAdvanced(now);
        return needsReplicas;
    }

    /// <summary>Continues the operations that waited for a backing store.</summary>
    public void AdvanceStores(Instant now)
    {
        if (MayAdvance(now))
            Continue(now);
    }

    /// <summary>Runs the timers of the backing stores. <see cref="Tick"/> must follow, and does the work.</summary>
    public void TickStores(Instant now)
    {
        if (MayAdvance(now))
            executor.Stores.Tick(now);
    }

    public void Tick(Instant now)
    {
        if (HasUnsentResolution)
            sender.Flush(now);
        HasUnsentResolution = false;
        if ((executor.Transactions.IsIdle && !executor.Transactions.CanContinue) || !MayAdvance(now))
            return;
        executor.Transactions.Tick(now);
        Continue(now);
    }

    /// <summary>Continues the calls across shards that have yielded their thread.</summary>
    public void Resume(Instant now)
    {
        if (executor.Transactions.Calls.IsEmpty || !MayAdvance(now))
            return;
        executor.Transactions.Coordinator.Resume(now);
        Continue(now);
    }

    private bool MayAdvance(Instant now) =>
        !term.IsOver && (!handOver.IsSealed || (HasOpenTransactions && handOver.IsInGracePeriod(now))) && !pause.IsUnconfirmed(now);

    private void Continue(Instant now)
    {
        executor.Transactions.Continue(now);
        committer.Advance(now);
        watchers.OnTransactionsAdvanced(now);
        sender.Flush(now);
    }
}
