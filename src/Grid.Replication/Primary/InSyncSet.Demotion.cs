using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// Keeps the replica of a demoted silo out of the set while the other members suffice. It leaves and joins by the usual changes of the
/// record, so a wrong or outdated demotion cannot lose a write.
/// </content>
internal sealed partial class InSyncSet
{
    /// <summary>
    /// The number of replicas that the set should have. A wanted replica that follows outside it counts, or no move could drop a copy.
    /// </summary>
    public int Seats
    {
        get
        {
            int seats = Options.Replicas;
            if (_targets.Standings.Demoted.Count == 0)
                return seats;
            foreach (PrimaryLink link in _links)
            {
                bool isOutside = link.Phase == LinkPhase.Online && IsDemoted(link.Silo) && !IsRequired(link.Copy);
                seats -= isOutside && _targets.IsNamed(link.Silo) && seats > MinReplicasWithoutDemoted ? 1 : 0;
            }

            return seats;
        }
    }

    private int MinReplicasWithoutDemoted => Math.Max(1, Options.MinInSync);

    public bool IsDemoted(string silo) => _targets.Standings.Demoted.Contains(silo);

    /// <summary>Returns whether a replica is demoted, and enough members are healthy without it.</summary>
    private bool StaysOut(PrimaryLink link, Instant now)
    {
        if (!IsDemoted(link.Silo))
            return false;
        int healthy = 0;
        foreach (CopyName member in Required)
            healthy += _targets.CanReplace(member.Silo, link.Silo, Record, Options.Replicas) && IsWell(member, now) ? 1 : 0;
        return healthy >= MinReplicasWithoutDemoted;
    }

    /// <summary>
    /// Returns a demoted member if enough of the others are responding right now. It must have a link, because the primary would
    /// otherwise replace its copy.
    /// </summary>
    private CopyName? FindMemberToDemote(ReadOnlySpan<CopyName> members, Instant now)
    {
        foreach (CopyName demoted in members)
        {
            if (!IsDemoted(demoted.Silo) || LinkOf(demoted) is not { Phase: LinkPhase.Online })
                continue;
            int prompt = 0;
            foreach (CopyName member in members)
            {
                bool isPrompt = LinkOf(member) is { Phase: LinkPhase.Online } link && !IsLate(link, now);
                prompt += isPrompt && _targets.CanReplace(member.Silo, demoted.Silo, Record, Options.Replicas) ? 1 : 0;
            }

            if (prompt >= MinReplicasWithoutDemoted)
                return demoted;
        }

        return null;
    }
}
