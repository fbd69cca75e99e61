using Grid.Replication.Records;

namespace Grid.Replication.Primary;

/// <content>
/// Drops the replica of a silo whose application has taken its heap, as after a crash. Its memory would otherwise limit the writes of the
/// whole shard. It stays while writes need it, or while the primary's own silo is draining.
/// </content>
internal sealed partial class InSyncSet
{
    /// <summary>Returns whether a silo lacks heap, and the shard is writable without it.</summary>
    private bool IsShed(string silo)
    {
        if (!_targets.LacksHeap(silo) || IsDraining)
            return false;
        int others = 0;
        foreach (CopyName member in Record.InSync)
            others += member != _own && !_targets.IsAvoided(member.Silo) && LinkOf(member) is { Phase: LinkPhase.Online } ? 1 : 0;
        return others >= Options.MinInSync;
    }

    private bool HasShedMember()
    {
        foreach (CopyName member in Required)
        {
            if (IsShed(member.Silo))
                return true;
        }

        return false;
    }
}
