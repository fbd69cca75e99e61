using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <content>
/// Checks persistence: writes acknowledged as persisted are on disk, and a shard that restarts from disk keeps everything that any of its
/// copies had there.
/// </content>
internal sealed partial class Oracle
{
    /// <summary>
    /// The time in milliseconds, beyond <see cref="SimPlan.FlushMs"/>, that a write may take to reach a healthy disk when the copy needs a
    /// new checkpoint.
    /// </summary>
    private const int BaseMsMax = 400;

    private readonly List<(long Epoch, long To)> _rollbacks = [];
    private readonly List<(long AtMs, LogPosition Acknowledged)> _acknowledgements = [];
    private LogPosition _persisted;

    /// <summary>The number of times that the shard restarted from disk without some acknowledged write.</summary>
    private int Rollbacks => _rollbacks.Count;

    /// <summary>Loads data from disk into an empty copy. The uncommitted tail stays uncommitted.</summary>
    public void Refill(ShardCopy copy, KeptCopy kept)
    {
        for (long offset = 1; offset <= kept.End; offset++)
        {
            TrueMutation mutation = _truth[new LogPosition(kept.EpochAt(offset), offset)];
            copy.Append(new LogSlice { Epoch = mutation.At.Epoch, FirstOffset = offset, Count = 1, Bytes = mutation.Bytes });
        }

        copy.State = CopyState.Complete;
        copy.Lineage = kept.Lineage;
        copy.Observe(kept.EpochSeen, kept.RecordVersionSeen);
        copy.ApplyUpTo(kept.CommittedSeen);
        copy.Log.DropBefore(copy.Applied + 1, world.Plan.Replica.BacklogBytesMax);
    }

    /// <summary>
    /// Checks that a write acknowledged as persisted, and its dependencies, are on the disk of every copy that a shard record may list.
    /// </summary>
    private void CheckPersisted(Term term, WireBatch call, List<WireResult> results)
    {
        long newest = 0;
        for (int i = 0; i < results.Count; i++)
        {
            if (!call.Operations[i].IsWrite || results[i].Status is not (OperationStatus.Ok or OperationStatus.ConditionFailed))
                continue;
            newest = Math.Max(newest, EntryVersion.Offset(results[i].Version));
            if (results[i].Status == OperationStatus.Ok)
                newest = Math.Max(newest, term.Model.Sessions.EffectOf(call.Header.Client, call.Operations[i].Number)?.At.Offset ?? 0);
        }

        if (newest == 0)
            return;
        world.Count("Persisted");
        LogPosition at = new(term.EpochAt(newest), newest);
        foreach (ShardRecord record in RecordsOf(term))
        {
            Require(record.OnDisk.Length > 0 || world.Plan.DiskBreaks > 0, $"14: {call} is acknowledged as persisted at {at}, and by {record} nobody will look for it on any disk");
            foreach (CopyName member in record.OnDisk)
                Require(IsOnDisk(member, at), $"14: {call} is acknowledged as persisted at {at}, and {member} of {record} does not have it on disk");
        }

        if (at.Offset > _persisted.Offset)
            _persisted = at;
    }

    /// <summary>Checks that every copy that the record lists as on disk holds all writes acknowledged as persisted.</summary>
    private void CheckDisks(ShardRecord record, string what)
    {
        foreach (CopyName kept in record.OnDisk)
            Require(IsOnDisk(kept, _persisted), $"14: {what} calls {kept} kept on disk, which lacks the persisted {_persisted}");
    }

    private bool IsOnDisk(CopyName copy, LogPosition at) =>
        at.Offset == 0 || world.DiskOf(copy).CorruptCopies.Contains(copy.CopyId) || world.DiskOf(copy).Find(shard, copy.CopyId)?.Holds(at) == true;

    /// <summary>Returns whether the record resumes the shard on a new branch, from a copy that it did not name before.</summary>
    private static bool IsFromDisk(ShardRecord before, ShardRecord after) =>
        after.Epoch > before.Epoch && before.Epoch > 0 && after.Primary is { } primary && !before.Names(primary)
        && (before.Knows(primary) || after.Mark != before.Mark);

    /// <summary>
    /// Checks a restart from disk after all in-memory copies were lost. Recently acknowledged writes may be missing, but not writes that
    /// were acknowledged as persisted or that any copy had on disk.
    /// </summary>
    private void OnRestored(ShardRecord before, ShardRecord after)
    {
        CopyName adopted = after.Primary!.Value;
        foreach (CopyName member in before.InSync)
            Require(Named(member) is not { State: CopyState.Complete } || world.Find(member.Silo) is { DeclaredDead: true }, $"14: {after} goes on from disk, and {member} has everything in memory");

        // The silo may have restarted since it requested the record, and found the copy corrupt or lost an unflushed survivor.
        KeptCopy? copy = Named(adopted) is { } there ? KeptCopy.Of(there, there.Log.EndOffset) : world.DiskOf(adopted).Find(shard, adopted.CopyId);
        if (Named(adopted) is null && after.OnDisk.IsEmpty)
            return;
        if (copy is null or { Flaw: not null })
        {
            Require(world.DiskOf(adopted).CorruptCopies.Contains(adopted.CopyId), $"14: {after} goes on from disk with {adopted}, which is nowhere");
            return;
        }

        Require(copy.Holds(_persisted), $"14: {after} goes on from disk with {adopted} at {copy.Position}, which lacks the persisted {_persisted}");
        foreach (CopyName member in before.OnDisk)
        {
            KeptCopy? kept = world.DiskOf(member).Find(shard, member.CopyId);
            Require(kept is null || kept.Flaw is not null || kept.Position.CompareTo(copy.Position) <= 0, $"14: {after} goes on from disk with {adopted} at {copy.Position}, and {member} is there at {kept?.Position}");
        }

        CheckAge(before, copy);
        CheckPromises(copy, after);
        world.Count("Restored");
        if (copy.Holds(_committed))
            return;
        Term last = _terms[_committed.Epoch];
        long common = copy.CommonEnd(last.Starts, _committed.Offset);
        _committed = common == 0 ? default : new LogPosition(last.EpochAt(common), common);
        if (_acknowledged.Offset > common)
            _acknowledged = _committed;
        _rollbacks.Add((after.Epoch, common));
        _acknowledgements.RemoveAll(one => !copy.Holds(one.Acknowledged));
        _commits.RemoveAll(one => one.Committed.Offset > common);
        world.Count("Setback");
        NoteCommit();
    }

    private void NoteAcknowledged(LogPosition at)
    {
        _acknowledged = at;
        if (world.Plan.FlushMs > 0)
            _acknowledgements.Add((world.NowMs, at));
    }

    /// <summary>
    /// Checks that writes survive if they were acknowledged early enough to be flushed before the last copy's process ended. A frozen silo
    /// writes nothing.
    /// </summary>
    private void CheckAge(ShardRecord before, KeptCopy copy)
    {
        if (world.Plan is not { DiskSlow: 0, DiskBreaks: 0, DiskCorruption: 0, NemesisMs: 0 })
            return;
        long endedMs = before.OnDisk.Max(member => world.DiskOf(member).EndedAtMs.GetValueOrDefault(member.Silo));
        long dueMs = endedMs - (2 * world.Plan.FlushMs) - BaseMsMax;
        LogPosition due = _acknowledgements.FindLast(one => one.AtMs <= dueMs).Acknowledged;
        Require(due.Offset > _acknowledged.Offset || copy.Holds(due), $"14: the shard goes on from disk with {copy.CopyId} at {copy.Position}, which lacks {due}, which was acknowledged more than {world.Plan.FlushMs} ms before the last copy was gone from memory");
    }

    /// <summary>
    /// Returns whether a copy saw commits that the shard has since lost. Such a copy gets a full sync when it reattaches.
    /// </summary>
    private bool IsAhead(ShardCopy copy) => _rollbacks.Exists(rollback => copy.History.LastEpoch < rollback.Epoch && copy.CommittedSeen > rollback.To);
}
