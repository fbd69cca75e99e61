using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Writes the proposals of <see cref="InSyncSet"/> to the shard record, and applies their outcomes.</summary>
internal sealed class RecordWriter(PrimaryTerm term, PlannedHandOver handOver, LeaseRenewal lease, IEntropy entropy)
{
    /// <summary>Whether the log has mutations after the term's barrier.</summary>
    private bool HasWrites => term.LogEnd > term.EpochStart;

    /// <summary>The offset that a replica must have acknowledged to join the in-sync set.</summary>
    private long MustHave => Math.Max(term.Committed, term.EpochStart);

    /// <summary>Writes a new record if the in-sync set no longer matches the state of the links.</summary>
    public void UpdateInSync(Instant now)
    {
        if (term.IsOver || handOver.IsSealed)
            return;
        ShardRecord? next = term.InSync.Propose(MustHave, HasWrites, entropy, now);
        term.PersistUpTo(term.InSync.NeededForRecord);
        if (next is null)
            return;

        // The required set changed, and with it the lease expiry.
        lease.NoteFreshness(now);
        term.Output.WriteRecord(next);
    }

    /// <summary>Adds a replica to the in-sync set as soon as it qualifies.</summary>
    public void AdmitIfCaughtUp(PrimaryLink link, Instant now)
    {
        if (!term.InSync.IsRequired(link.Copy) && term.InSync.MayJoin(link, MustHave, now))
            UpdateInSync(now);
    }

    /// <summary>Adopts the stored record after a write. It must still name this primary.</summary>
    public void OnWritten(RecordOutcome outcome, ShardRecord current)
    {
        term.HasActivity = true;
        term.InSync.Know(current, proposed: null);
        term.Copy.Observe(term.Epoch, current.Version);
        if (outcome == RecordOutcome.Written)
            term.Output.Report(PrimaryEvent.InSyncChanged, term.Copy.Name.Silo, $"{current}");
    }
}
