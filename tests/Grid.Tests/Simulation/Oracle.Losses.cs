using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <content>
/// Checks accepted losses. A new lineage starts from one copy, whatever it contains. Writes acknowledged in the old lineage count only as
/// far as that copy knows them to be committed, and members of the old lineage have no further effect.
/// </content>
internal sealed partial class Oracle
{
    /// <summary>The number of accepted losses. After the first one, client histories have gaps.</summary>
    public int Losses { get; private set; }

    /// <summary>The number of times that the shard was recreated while it had no writes. This leaves no gaps in client histories.</summary>
    private int EmptyRestarts { get; set; }

    /// <summary>Returns whether a lineage was abandoned.</summary>
    private bool IsAbandoned(Guid lineage) => Losses + EmptyRestarts > 0 && lineage != Guid.Empty && lineage != world.Store.Current(shard).Lineage;

    /// <summary>Whether clients observed data that the shard no longer has.</summary>
    public bool HasHoles => Losses + Rollbacks > 0;

    private void OnLoss(ShardRecord before, ShardRecord after)
    {
        Losses++;
        world.Count("LossAccepted");
        foreach (CopyName member in before.InSync)
            Require(Named(member) is not { State: CopyState.Complete } || world.Find(member.Silo) is { DeclaredDead: true }, $"loss: {after} gives {member} up, which has everything and lives");
        Require(after.InSync.Length == 1, $"loss: {after} begins a line of data with more than one copy");
        ShardCopy? copy = Named(after.InSync[0]);
        long known = copy is null ? 0 : Math.Min(copy.CommittedSeen, copy.Log.EndOffset);
        _committed = known == 0 ? default : new LogPosition(copy!.History.EpochAt(known), known);
        _acknowledged = _committed;
        _persisted = default;
        _written = default;
        _flushed = default;
        NoteCommit();
    }

    /// <summary>
    /// Checks that recreating the shard lost nothing: no client, not even a reader, observed anything but the term's barrier.
    /// </summary>
    private void OnRestartedEmpty(ShardRecord before, ShardRecord after)
    {
        EmptyRestarts++;
        world.Count("EmptyRestarts");
        Require(before.Unwritten && after.InSync.Length == 1, $"anew: {before} has data, and became {after}");
        Require(_committed.Offset <= 1 && _acknowledged.Offset == 0, $"anew: {after} begins without the committed {_committed}");
        _committed = default;
        NoteCommit();
    }

    private ShardCopy? Named(CopyName name)
    {
        Slot? slot = world.Find(name.Silo)?.Slot(shard);
        return slot?.Copy?.Name == name ? slot.Copy : slot?.Coming?.Name == name ? slot.Coming : null;
    }
}
