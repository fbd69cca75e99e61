using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// Keeps the replica of a demoted silo out of the set while the other members suffice. It leaves and joins by the usual changes of the
/// record, so a wrong or outdated demotion cannot lose a write.
/// </content>
internal sealed partial class InSyncSet
{
    /// <summary>The demoted silo, or null.</summary>
    public string? Demoted { get; set; }

    private int MinReplicasWithoutDemoted => Math.Max(1, Options.MinInSync);

    public bool IsDemoted(string silo) => Demoted == silo;

    /// <summary>Returns whether a replica is demoted, and enough members are healthy without it.</summary>
    private bool StaysOut(PrimaryLink link, Instant now)
    {
        if (!IsDemoted(link.Silo))
            return false;
        int healthy = 0;
        foreach (CopyName member in Required)
            healthy += CanReplaceDemoted(member) && IsWell(member, now) ? 1 : 0;
        return healthy >= MinReplicasWithoutDemoted;
    }

    /// <summary>
    /// Returns the demoted member if enough of the others are responding right now. It must have a link, because the primary would
    /// otherwise replace its copy.
    /// </summary>
    private CopyName? FindMemberToDemote(ReadOnlySpan<CopyName> members, Instant now)
    {
        if (Demoted is null)
            return null;
        CopyName? demoted = null;
        int prompt = 0;
        foreach (CopyName member in members)
        {
            if (LinkOf(member) is not { Phase: LinkPhase.Online } link)
                continue;
            if (IsDemoted(member.Silo))
                demoted = member;
            else if (CanReplaceDemoted(member) && !IsLate(link, now))
                prompt++;
        }

        return prompt >= MinReplicasWithoutDemoted ? demoted : null;
    }

    private bool CanReplaceDemoted(CopyName member) => !IsDemoted(member.Silo) && !_targets.IsAvoided(member.Silo);
}
