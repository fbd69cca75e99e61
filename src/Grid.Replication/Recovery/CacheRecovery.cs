using Grid.Replication.Consensus;

namespace Grid.Replication.Recovery;

/// <summary>The justification for a renewal of the metadata.</summary>
internal enum RenewalBasis
{
    /// <summary>This silo must not renew the metadata now.</summary>
    None,

    /// <summary>No silo of the cluster can be running out of reach.</summary>
    Proof,

    /// <summary>Most of the addresses that DNS lists agree.</summary>
    Majority,
}

/// <summary>The epochs that a silo's copies must exceed before they serve again.</summary>
internal enum EpochRaise
{
    None,

    /// <summary>Those of silos that have failed over with their quorum.</summary>
    AboveFailover,

    /// <summary>Those of silos that have renewed the metadata.</summary>
    AboveRenewal,
}

/// <summary>
/// Decides when a silo of a cache without disks renews metadata that has lost its quorum, and when it must stop serving because other
/// silos may do that without it. The argument is in <c>docs/internals/cache-recovery.md</c>.
/// </summary>
/// <remarks>Reads no clock. Not thread-safe.</remarks>
/// <param name="own">This silo's address.</param>
internal sealed class CacheRecovery(string own)
{
    /// <summary>How long a silo may be on the losing side of a partition before it stops serving.</summary>
    public const int FenceMs = 4000;

    /// <summary>How long a silo must be on the winning side before it agrees. The other side has stopped serving by then.</summary>
    public const int AgreeMs = 3 * FenceMs;

    /// <summary>More epochs than a shard uses on the other side of a partition before that stops serving.</summary>
    private const int EpochMargin = 100;

    /// <summary>More epochs than one renewal adds to a shard, so that the rest covers the moves of its primary.</summary>
    private const int EpochsPerRenewal = 1000;

    private readonly HashSet<Guid> _replaced = [];
    private string[] _rivals = [];
    private long? _behindSinceMs;
    private long? _aheadSinceMs;
    private long? _winningSinceMs;
    private bool _mayBeSuperseded;
    private bool _hasOutranked;

    /// <summary>Whether this silo must not serve, because most listed addresses may be running the cluster without it.</summary>
    public bool IsOutnumbered { get; private set; }

    /// <inheritdoc cref="RecoveryState.AgreedSet"/>
    public long AgreedSet { get; private set; }

    /// <summary>The raise that the last survey has made due. Apply it before <see cref="AgreedSet"/> is reported.</summary>
    public EpochRaise DueRaise { get; private set; }

    /// <summary>Whether the last survey found a quorum and no rival.</summary>
    public bool IsCalm { get; private set; } = true;

    /// <summary>Returns the epoch in which a lost shard continues after a renewal, when its record may be missing or outdated.</summary>
    /// <param name="epochSeen">The highest epoch that its record or a copy knows.</param>
    /// <param name="clockEpoch">The epoch in which a new cache would begin, or 0 if a copy of the shard has survived.</param>
    /// <param name="renewals">The number of renewals so far.</param>
    public static long EpochAfterLoss(long epochSeen, long clockEpoch, long renewals) =>
        Math.Max(epochSeen + (2 * EpochMargin), clockEpoch == 0 ? 0 : clockEpoch + (renewals * EpochsPerRenewal));

    /// <summary>Returns the count of renewals with which a shard of which nothing remains continues well above the surviving ones.</summary>
    /// <param name="highestEpoch">The highest epoch of any surviving copy.</param>
    /// <param name="clockEpoch">The epoch in which a new cache would begin.</param>
    public static long RenewalsAbove(long highestEpoch, long clockEpoch) =>
        1 + ((highestEpoch + (EpochsPerRenewal / 2) - clockEpoch) / EpochsPerRenewal);

    /// <summary>Returns the epoch that a copy must take as seen.</summary>
    /// <param name="raise">The raise that is due.</param>
    /// <param name="epochSeen">The highest epoch that the copy has seen.</param>
    /// <param name="highestEpoch">The highest epoch of any copy on its silo.</param>
    /// <param name="clockEpoch">The epoch in which a new cache would begin.</param>
    /// <param name="renewals">The count of renewals so far.</param>
    public static long Raise(EpochRaise raise, long epochSeen, long highestEpoch, long clockEpoch, long renewals)
    {
        if (raise != EpochRaise.AboveRenewal)
            return raise == EpochRaise.None ? epochSeen : epochSeen + EpochMargin;
        long rivalRenewals = Math.Max(renewals + 1, RenewalsAbove(highestEpoch + (2 * EpochMargin), clockEpoch));
        return EpochAfterLoss(epochSeen + EpochMargin, clockEpoch, rivalRenewals) + EpochMargin;
    }

    /// <summary>Updates the state, and returns whether this silo must renew the metadata now.</summary>
    public RenewalBasis Observe(RecoverySurvey survey, long nowMs)
    {
        VoterSet set = survey.NewestSet;
        _replaced.RemoveWhere(id => set.Find(id) is null);
        _replaced.UnionWith(set.Voters.Where(voter => IsReplaced(survey, voter)).Select(static voter => voter.Id));
        bool hasQuorum = set.Voters.Count(voter => Responds(survey, voter)) >= set.Majority;
        bool isWinning = !hasQuorum && !survey.HasLookupFailed && IsMost(survey, survey.Responses.ContainsKey)
            && !set.Voters.Any(voter => MayBeBehindFirewall(survey, voter));
        _winningSinceMs = isWinning ? _winningSinceMs ?? nowMs : null;
        UpdateFence(survey, nowMs);
        bool hasProof = !hasQuorum && HasProof(survey, set);
        bool agrees = hasProof || nowMs - _winningSinceMs >= AgreeMs;
        IsCalm = hasQuorum && !IsOutnumbered && _behindSinceMs is null;
        UpdateRaise(hasQuorum, beginsToAgree: agrees && AgreedSet != set.Number);
        AgreedSet = agrees ? set.Number : 0;

        bool haveMembersAgreed = survey.Responses.All(silo => silo.Value.Set is null || HasAgreed(survey, silo.Key));
        if (!haveMembersAgreed || FindRenewer(survey) != own)
            return RenewalBasis.None;
        if (hasProof)
            return RenewalBasis.Proof;
        return IsMost(survey, silo => HasAgreed(survey, silo)) ? RenewalBasis.Majority : RenewalBasis.None;
    }

    private static bool Responds(RecoverySurvey survey, Voter voter) => survey.Responses.GetValueOrDefault(voter.Address)?.VoterId == voter.Id;

    /// <summary>Two processes can't listen at one address, and a voter without a disk ends with its process.</summary>
    private static bool IsReplaced(RecoverySurvey survey, Voter voter) =>
        survey.Responses.ContainsKey(voter.Address) && !Responds(survey, voter);

    private static bool IsMost(RecoverySurvey survey, Func<string, bool> counts) => 2 * survey.Listed.Count(counts) > survey.Listed.Count;

    /// <summary>All silos that reach each other choose the same one. It should stay, and be able to write back the cluster's state.</summary>
    private static string? FindRenewer(RecoverySurvey survey) => survey.Responses
        .Where(static silo => silo.Value is { Set: not null, State: not null })
        .OrderBy(static silo => silo.Value.IsLeaving)
        .ThenByDescending(static silo => silo.Value.State!.KnowsCluster)
        .ThenByDescending(static silo => silo.Value.VotesIn)
        .ThenBy(static silo => silo.Key, StringComparer.Ordinal)
        .Select(static silo => silo.Key)
        .FirstOrDefault();

    /// <summary>
    /// An outnumbered side can outlive the side that continued without it. A silo without a quorum raises its epochs only when it agrees,
    /// because it usually just rejoins, and higher epochs would then depose the primaries.
    /// </summary>
    private void UpdateRaise(bool hasQuorum, bool beginsToAgree)
    {
        _mayBeSuperseded = IsOutnumbered || (_mayBeSuperseded && !IsCalm);
        bool outranks = _mayBeSuperseded && (beginsToAgree || (hasQuorum && !_hasOutranked));
        _hasOutranked = _mayBeSuperseded && (_hasOutranked || outranks);
        DueRaise = outranks ? EpochRaise.AboveRenewal : beginsToAgree ? EpochRaise.AboveFailover : EpochRaise.None;
    }

    /// <summary>A firewall that refuses connections hides this side from the voter too, which therefore would not stop serving.</summary>
    private bool MayBeBehindFirewall(RecoverySurvey survey, Voter voter) =>
        survey.Refusing.Contains(voter.Address) && survey.Listed.Contains(voter.Address) && !_replaced.Contains(voter.Id);

    private bool HasAgreed(RecoverySurvey survey, string silo)
    {
        long? agreed = silo == own ? AgreedSet : survey.Responses.GetValueOrDefault(silo)?.State?.AgreedSet;
        return agreed == survey.NewestSet.Number || agreed == RecoveryState.AnySet;
    }

    /// <summary>A refused connection accounts for a member, which has no quorum without the voters, but never for a voter.</summary>
    private bool HasProof(RecoverySurvey survey, VoterSet set) =>
        set.Voters.All(voter => Responds(survey, voter) || _replaced.Contains(voter.Id) || survey.Dead.Contains(voter.Address))
        && survey.Members.All(member => survey.Responses.ContainsKey(member) || survey.Refusing.Contains(member));

    /// <summary>A tie changes nothing, and a silo resumes only when the other side has had the time to stop.</summary>
    private void UpdateFence(RecoverySurvey survey, long nowMs)
    {
        string[] found = FindRivals(survey);
        int rivals = found.Length;
        bool isBehind = 2 * rivals > survey.Listed.Count || (survey.HasLookupFailed && rivals > 0);
        bool isAhead = !isBehind && 2 * rivals < survey.Listed.Count;
        _behindSinceMs = isBehind ? _behindSinceMs ?? nowMs : null;
        _aheadSinceMs = isAhead ? _aheadSinceMs ?? nowMs : null;
        _rivals = isBehind ? found : _rivals;
        bool isReunited = rivals == 0 && Array.TrueForAll(_rivals, survey.Responses.ContainsKey);
        bool mayResume = isReunited || nowMs - _aheadSinceMs >= AgreeMs;
        IsOutnumbered = IsOutnumbered ? !mayResume : nowMs - _behindSinceMs >= FenceMs;
    }

    /// <summary>DNS still lists the silos that have stopped in order for a while. They alone can't be another side.</summary>
    private string[] FindRivals(RecoverySurvey survey)
    {
        string[] rivals = [.. survey.Listed.Where(silo => MayBeRival(survey, silo))];
        bool haveAllExited = Array.TrueForAll(rivals, silo => survey.Exited.Contains(silo) && !survey.Responses.ContainsKey(silo));
        return haveAllExited && survey.Members.All(survey.Responses.ContainsKey) ? [] : rivals;
    }

    /// <summary>A listed silo takes a refusing address for a process that is restarting, which must not stop the healthy ones.</summary>
    private bool MayBeRival(RecoverySurvey survey, string silo) => survey.Responses.TryGetValue(silo, out SurveyedSilo? other)
        ? other.Set?.Number > survey.Responses[own].Set?.Number
        : !survey.Listed.Contains(own) || survey.Silent.Contains(silo);
}
