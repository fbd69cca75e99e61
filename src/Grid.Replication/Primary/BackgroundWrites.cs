using Grid.Replication.CommandStream;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Appends the mutations that no arriving request causes: expiry, released results, eviction and writes that had to wait.</summary>
/// <remarks>Each step checks the seal again, because the commit of the previous step can advance a handover.</remarks>
internal sealed class BackgroundWrites(
    PrimaryTerm term, BatchExecutor executor, WriteAdmission admission, Committer committer, LinkSender sender, PlannedHandOver handOver)
{
    /// <summary>Runs one bounded slice of each kind of work.</summary>
    public void Tick(Instant now)
    {
        ExpireSlice(now);
        ReleaseResults(now);
        EvictSlice(now);
        ContinueWaiting(now);
    }

    public void ContinueWaiting(Instant now)
    {
        if (handOver.IsSealed || executor.Waiting.IsEmpty)
            return;
        executor.ContinueWaiting(now);
        executor.Transactions.Continue(now);
        Replicate(now);
    }

    private void ExpireSlice(Instant now)
    {
        if (handOver.IsSealed || !admission.HasCapacity(now))
            return;
        bool found = executor.Expiry.ExpireSlice(now, out bool isDone);
        term.HasActivity |= !isDone;
        if (!found)
            return;
        Replicate(now);
    }

    private void ReleaseResults(Instant now)
    {
        long end = term.LogEnd;
        term.Copy.SessionExpiry?.Tick(now.MonotonicMs);
        if (!handOver.IsSealed)
        {
            executor.Retained.Tick(now.MonotonicMs);
            executor.Sessions.Tick(now.MonotonicMs);
        }

        executor.Rejected.Prune(now.MonotonicMs);
        if (term.LogEnd == end)
            return;
        Replicate(now);
    }

    private void EvictSlice(Instant now)
    {
        if (handOver.IsSealed || !executor.Limits.EvictSlice(now))
            return;
        term.HasActivity = true;
        Replicate(now);
    }

    private void Replicate(Instant now)
    {
        committer.Advance(now);
        sender.Flush(now);
    }
}
