using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Releases a primary's memory: oversized snapshots, old backlog, sparse pages and idle buffers. It appends nothing.</summary>
internal sealed class MemoryUpkeep(PrimaryTerm term, LinkTable links, ReplicaLinks replicas, BatchExecutor executor)
{
    /// <summary>Runs one bounded slice of each kind of work.</summary>
    public void Tick(Instant now)
    {
        replicas.FullSyncs.AbortWhenTooLarge(now);
        replicas.Retention.TrimByAge(term.Committed, now.MonotonicMs);
        replicas.Retention.TrimObsolete(term.Copy.Store, term.Committed, now.MonotonicMs);
        term.HasActivity |= term.Copy.Store.Maintain(term.Options.UpkeepSteps);
        term.Copy.Sampler.Large.Prune(term.Copy.Store, now);
        executor.Entries.ShrinkIfIdle(executor.Keyspaces, now.MonotonicMs);
        foreach (PrimaryLink link in links)
            link.Packer?.ShrinkIfIdle(now.MonotonicMs);
    }
}
