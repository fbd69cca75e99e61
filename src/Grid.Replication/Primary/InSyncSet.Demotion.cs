using Grid.Replication.Demotion;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// Keeps the replica of a demoted silo out of the set while the other members suffice. It leaves and joins by the usual changes of the
/// record, so a wrong or outdated demotion cannot lose a write.
/// </content>
internal sealed partial class InSyncSet
{
    /// <summary>A replica that fails to catch up delays commits for at most one part in this many of the time.</summary>
    private const int RecallPeriods = 10;

    private PrimaryLink? _recalled;
    private long _recalledAtMs = NeverMs;

    /// <summary>The latest demotion that this silo knows, if any.</summary>
    public LatestDemotion? Demotion { get; set; }

    /// <summary>The highest offset that may be committed during a recall. See <see cref="UpdateRecall"/>.</summary>
    public long RecallLimit => _recalled?.Acknowledged ?? long.MaxValue;

    private int MinReplicasWithoutDemoted => Math.Max(1, Options.MinInSync);

    private int MaxRecallMs => Options.ReplicaTimeoutMs / 3;

    public bool IsDemoted(string silo) => Demotion is { IsActive: true } && Demotion.Silo == silo;

    /// <summary>
    /// Starts or ends a recall, during which commits wait for a demoted replica that should rejoin. It needs the committed offset to
    /// join, and under steady writes it would never reach that while faster members advance it. Call this on every tick.
    /// </summary>
    /// <returns>True if a recall has ended, so that commits may advance.</returns>
    public bool UpdateRecall(Instant now)
    {
        PrimaryLink? wanted = FindReplicaToRecall(now);
        long elapsedMs = now.MonotonicMs - _recalledAtMs;
        if (_recalled is not null && (wanted != _recalled || elapsedMs >= MaxRecallMs))
        {
            if (IsRequired(_recalled.Copy))
                _recalledAtMs = NeverMs;
            _recalled = null;
            return true;
        }

        if (wanted is not null && elapsedMs >= (long)RecallPeriods * MaxRecallMs)
        {
            _recalled = wanted;
            _recalledAtMs = now.MonotonicMs;
        }

        return false;
    }

    private PrimaryLink? FindReplicaToRecall(Instant now)
    {
        if (Demotion is null || !_links.TryFind(Demotion.Silo, out PrimaryLink? link) || IsRequired(link.Copy))
            return null;
        return Required.Length < Options.Replicas && MayJoin(link, mustHave: 0, now) ? link : null;
    }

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
        if (Demotion is not { IsActive: true })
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
