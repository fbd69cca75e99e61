using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Admits a write if enough replicas are in sync, the log is within its size limits, and no drain delays it.</summary>
internal sealed class WriteAdmission(PrimaryTerm term, ReplicaLinks replicas, RecordWriter records, ReplicaJoins joins, DrainThrottle drain)
    : IWriteAdmission
{
    private readonly LogRetention _retention = replicas.Retention;

    /// <inheritdoc/>
    public long MaxLogBytes => _retention.MaxBytes(term.Committed);

    /// <summary>Whether a write can be acknowledged as soon as it is applied. Without the copy's lock, this is only a hint.</summary>
    public bool CommitsAlone =>
        term.InSync.RequiredCount == 0
        && !term.NeedsDisk
        && !joins.AwaitsReplica
        && !term.ReadLeases.HasHolders
        && term.CommitsHeldUntilMs is null;

    /// <summary>Returns whether a replicated write can be accepted.</summary>
    public bool EnoughToWrite(Instant now)
    {
        if (!term.InSync.IsWritable(now))
            return false;

        // Update the record now instead of at the next tick.
        if (term.InSync.TakeFirstWrite())
            records.UpdateInSync(now);
        return true;
    }

    /// <summary>
    /// Returns whether the log can take a write. First frees space by closing lagging links and aborting an oversized snapshot.
    /// </summary>
    public bool HasCapacity(Instant now)
    {
        if (_retention.IsCrowded || _retention.IsFull(term.Committed))
        {
            _retention.Trim(term.Committed);
            replicas.EndLinksThatPinTooMuch(now);
            replicas.FullSyncs.AbortWhenTooLarge(now);
        }

        return !_retention.IsFull(term.Committed) && drain.AdmitsWrite;
    }

    /// <summary>Returns whether a write is admitted and needs no acknowledgement.</summary>
    /// <remarks>The checks for admission can start a change of the in-sync set, so the set is checked again after them.</remarks>
    public bool CanCommitAlone(Instant now) =>
        CommitsAlone && EnoughToWrite(now) && HasCapacity(now) && CommitsAlone && !term.InSync.Record.Unwritten && !term.IsOver;
}
