using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Replica;

namespace Grid.Node.Disks;

/// <summary>Passes the mutations of the silo's copies to the journal, and the journal's progress to the copies.</summary>
/// <remarks>Only the journal's writer uses it. The methods with a <see cref="ShardCopy"/> must be called under its lock.</remarks>
internal sealed class JournalFeed(CopyHost host, CopyJournal journal)
{
    private readonly Dictionary<int, Guid> _kept = journal.Found.ToDictionary(static found => found.Shard, static found => found.CopyId);

    /// <summary>Marks a copy as not persisted.</summary>
    public static long MarkFailed(ShardCopy copy, bool isStarved)
    {
        copy.IsJournalStarved = isStarved;
        return copy.Persisted = -1;
    }

    /// <returns>False if the copy needs a checkpoint before the journal can continue.</returns>
    public bool Take(ShardCopy copy, HostedCopy hosted)
    {
        if (hosted.IsFreed || copy.State != CopyState.Complete)
            return true;
        if (StaysAsFound(hosted, copy) || !journal.Take(copy))
            return false;
        _kept[copy.Shard] = copy.Name.CopyId;
        return true;
    }

    /// <returns>Whether the copy's primary must be notified. A reply that is committed later finds the new offset by itself.</returns>
    public bool ConfirmWritten(ShardCopy copy, HostedCopy hosted)
    {
        if (hosted.IsFreed)
            return false;
        long before = copy.Written;
        journal.ConfirmWritten(copy);
        return copy.Written > before && hosted.Primary is { AwaitsJournal: true };
    }

    /// <returns>Whether the copy is on disk for the first time, or its primary must be notified.</returns>
    public bool ConfirmFlushed(ShardCopy copy, HostedCopy hosted)
    {
        if (hosted.IsFreed)
            return false;
        long before = copy.Persisted;
        journal.Confirm(copy);
        copy.IsJournalStarved &= journal.IsStuck(copy.Shard);
        if (copy.Persisted < 0)
            copy.Persisted = 0;
        return copy.Persisted > Math.Max(before, 0) && (before <= 0 || hosted.Primary is { AwaitsJournal: true });
    }

    /// <summary>Ends dropped copies in the journal so that they are not restored.</summary>
    public void EndDropped()
    {
        foreach ((int shard, Guid copyId) in _kept)
        {
            if (host.Find(shard) is not null)
                continue;
            journal.End(shard, copyId);
            _kept.Remove(shard);
        }
    }

    /// <summary>
    /// Keeps a corrupt copy unchanged on disk until the shard has a primary again. If it were rewritten under its new ID, the next start
    /// would not recognize it, and a shard recovering from disk would wait for the corrupt copy forever.
    /// </summary>
    private bool StaysAsFound(HostedCopy hosted, ShardCopy copy) =>
        copy.RestoredFrom is { IsWhole: false } found
        && _kept.GetValueOrDefault(copy.Shard) == found.CopyId
        && hosted is not ({ Primary.IsDown: false } or { Replica.Phase: ReplicaPhase.Following });
}
