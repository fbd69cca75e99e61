using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Tracks member health, and whether this silo is connected well enough to judge it.</content>
internal sealed partial class InSyncSet
{
    /// <summary>Starts each member's acknowledgement timeout at the beginning of the term.</summary>
    public void Begin(long nowMs)
    {
        _beganAtMs = nowMs;
        foreach (CopyName member in Record.Members)
            _lostSinceMs[member] = nowMs;
    }

    /// <summary>Updates the set of live silos.</summary>
    public void OnSilosChanged(IReadOnlyCollection<string> alive)
    {
        Alive = [.. alive];

        // A shard's first primary is alone and may have stalled since it was recorded. It holds no lease until a quorum responds.
        if (Record.Unwritten && _majorityAtMs == NeverMs)
            _beganAtMs = NeverMs;
    }

    /// <summary>Records that a majority of silos responded to requests sent at or after <paramref name="atMs"/>.</summary>
    public void OnMajorityAnswered(long atMs, Instant now)
    {
        bool wasCutOff = !IsInTouch(now) && _majorityAtMs != NeverMs;
        _majorityAtMs = atMs;
        LeaseChanged?.Invoke();
        if (wasCutOff || !IsInTouch(now))
            _cutOffAtMs = now.MonotonicMs;
    }

    /// <summary>
    /// Returns whether contact with a majority matters now or soon: the primary is alone, or a live member may have to leave the set.
    /// A wrong answer only delays the lease or the removal.
    /// </summary>
    public bool NeedsMajority(Instant now)
    {
        if (IsAlone || Required.Length > Seats || FindMemberToDemote(Required, now) is not null)
            return true;
        int prompt = 0;
        foreach (PrimaryLink link in _links)
        {
            if (StaysOut(link, now) && !IsRequired(link.Copy))
                continue;
            if (IsLate(link, now) || link.Phase != LinkPhase.Online || !IsRequired(link.Copy) || _targets.IsAvoided(link.Silo))
                return true;
            prompt++;
        }

        return prompt < Required.Length;
    }

    /// <summary>Returns the time of a copy's last acknowledgement on a closed link, or the current time if none is recorded.</summary>
    public long LastAcknowledgedMs(CopyName copy, long nowMs) => _lostSinceMs.GetValueOrDefault(copy, nowMs);

    /// <summary>Records a closed link. Only copies that the record may list are remembered.</summary>
    public void OnLinkEnded(PrimaryLink link, long nowMs)
    {
        _lostSinceMs[link.Copy] = Math.Min(link.AcknowledgedAtMs, nowMs);
        foreach (CopyName copy in _lostSinceMs.Keys.Where(copy => !IsRequired(copy)).ToArray())
            _lostSinceMs.Remove(copy);
    }

    /// <summary>
    /// Restarts every member's timeout after this primary has stalled. Their acknowledgements are still queued, and the primary would
    /// otherwise remove them all from the in-sync set.
    /// </summary>
    public void ResetMemberTimeouts(long nowMs)
    {
        foreach (PrimaryLink link in _links)
            link.ReceivedAtMs = link.AcknowledgedAtMs = nowMs;
        foreach (CopyName copy in _lostSinceMs.Keys.ToArray())
            _lostSinceMs[copy] = nowMs;
    }

    /// <summary>
    /// Returns whether live members may be removed. This silo must have been in contact with a majority for a full replica timeout, because
    /// decisions made while it was partitioned may not have reached it yet.
    /// </summary>
    private bool MayLeaveOut(Instant now) => IsInTouch(now) && now.MonotonicMs - _cutOffAtMs >= Options.ReplicaTimeoutMs;

    /// <summary>
    /// Returns whether a majority responded within a quarter of the replica timeout. This detects every partition that lasts long enough
    /// for a silo to be declared dead.
    /// </summary>
    private bool IsInTouch(Instant now) => now.MonotonicMs - _majorityAtMs < Options.ReplicaTimeoutMs / 4;

    private bool IsLate(PrimaryLink link, Instant now) => now.MonotonicMs - link.AcknowledgedAtMs >= Options.ReplicaTimeoutMs / 4;

    /// <summary>Returns whether a member's silo is alive and is not known to hold a different copy.</summary>
    private bool IsThere(CopyName member) =>
        Alive.Contains(member.Silo) && !(_links.TryFind(member.Silo, out PrimaryLink? link) && link.Copy != member);

    /// <summary>Returns whether a member is present and its copy is not about to be discarded.</summary>
    private bool IsSilent(CopyName member) => IsThere(member) && !(_links.TryFind(member.Silo, out PrimaryLink? link) && link.Phase == LinkPhase.Leaving);

    /// <summary>
    /// Returns whether a member's silo is alive and the member acknowledged within <see cref="PrimaryOptions.ReplicaTimeoutMs"/>. Attaching
    /// does not count, or a member that only reattaches would block commits forever.
    /// </summary>
    private bool IsWell(CopyName member, Instant now)
    {
        // Only live silos have links.
        if (_links.TryFind(member.Silo, out PrimaryLink? link))
            return link.Copy == member && IsWell(link, now);
        return Alive.Contains(member.Silo) && now.MonotonicMs - LastAcknowledgedMs(member, now.MonotonicMs) < Options.ReplicaTimeoutMs;
    }

    private bool IsWell(PrimaryLink link, Instant now) =>
        link.Phase != LinkPhase.Leaving && now.MonotonicMs - link.AcknowledgedAtMs < Options.ReplicaTimeoutMs;
}
