using Grid.Replication.Consensus;

namespace Grid.Replication.Recovery;

/// <summary>
/// Decides when a silo of a cache without disks renews metadata that has lost its quorum. It needs proof that no silo of the cluster is
/// running out of reach, and that none has continued without the survivors. The argument is in <c>docs/internals/cache-recovery.md</c>.
/// </summary>
/// <remarks>Reads no clock. Not thread-safe. Bounded by the voters and the members.</remarks>
/// <param name="own">This silo's address.</param>
/// <param name="first">The first voter set that this silo knows.</param>
/// <param name="witness">The exits that this silo has witnessed.</param>
internal sealed class CacheRecovery(string own, VoterSet first, ExitWitness witness)
{
    /// <summary>More epochs than a shard has used without this silo before the quorum was lost.</summary>
    public const int EpochMargin = 100;

    /// <summary>More epochs than one renewal adds to a shard, so that the rest covers the moves of its primary.</summary>
    private const int EpochsPerRenewal = 1000;

    private readonly HashSet<Guid> _replacedVoters = [];
    private readonly HashSet<string> _replacedMembers = [];

    /// <summary>The newest voter set that this silo has heard of.</summary>
    public VoterSet Set { get; private set; } = first;

    /// <inheritdoc cref="RecoveryState.AgreedSet"/>
    public long AgreedSet { get; private set; }

    /// <summary>
    /// Whether this silo has begun to agree with the last survey. It must add <see cref="EpochMargin"/> to the epochs of its copies before
    /// it reports <see cref="AgreedSet"/>.
    /// </summary>
    public bool MustRaiseEpochs { get; private set; }

    /// <summary>Whether the last survey found a quorum.</summary>
    public bool HasQuorum { get; private set; } = true;

    /// <summary>Whether the lost voters have exited, but may have continued without this silo, so that an operator must decide.</summary>
    public bool NeedsOperator { get; private set; }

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

    /// <summary>Adopts a voter set of this cluster if it is newer than <see cref="Set"/>.</summary>
    public void Learn(VoterSet? set)
    {
        if (set?.Number > Set.Number)
            Set = set;
    }

    /// <summary>Updates the state, and returns whether this silo must renew the metadata now.</summary>
    /// <param name="survey">The responses of the voters and the members.</param>
    /// <param name="hasCopies">Whether this silo has a copy of any shard.</param>
    public bool Observe(RecoverySurvey survey, bool hasCopies)
    {
        foreach (SurveyedSilo silo in survey.Responses.Values)
            Learn(silo.Set);
        RememberReplaced(survey);
        HasQuorum = Set.Voters.Count(voter => Responds(survey, voter)) >= Set.Majority;
        bool isLost = !HasQuorum && HasProof(survey);
        NeedsOperator = isLost && MayBeOutdated(survey, hasCopies);
        bool agrees = isLost && !NeedsOperator;
        MustRaiseEpochs = agrees && AgreedSet != Set.Number;
        AgreedSet = agrees ? Set.Number : 0;
        return agrees && HaveOthersAgreed(survey) && FindRenewer(survey) == own;
    }

    private static bool Responds(RecoverySurvey survey, Voter voter) => survey.Responses.GetValueOrDefault(voter.Address)?.VoterId == voter.Id;

    /// <summary>All silos that reach each other choose the same one. It should stay, and be able to write back the cluster's state.</summary>
    private static string? FindRenewer(RecoverySurvey survey) => survey.Responses
        .Where(static silo => silo.Value is { Set: not null, State: not null })
        .OrderBy(static silo => silo.Value.IsLeaving)
        .ThenByDescending(static silo => silo.Value.State!.KnowsCluster)
        .ThenByDescending(static silo => silo.Value.VotesIn)
        .ThenBy(static silo => silo.Key, StringComparer.Ordinal)
        .Select(static silo => silo.Key)
        .FirstOrDefault();

    /// <summary>Two processes can't listen at one address. The proof outlasts the successor, which may be in a crash loop.</summary>
    private void RememberReplaced(RecoverySurvey survey)
    {
        _replacedVoters.RemoveWhere(id => Set.Find(id) is null);
        _replacedMembers.RemoveWhere(member => !survey.Members.ContainsKey(member));
        foreach ((string address, SurveyedSilo silo) in survey.Responses.Where(static silo => !silo.Value.IsSearching))
        {
            foreach (Voter voter in Set.Voters.Where(voter => voter.Address == address && voter.Id != silo.VoterId))
                _replacedVoters.Add(voter.Id);
            if (silo.Set is null)
                _replacedMembers.UnionWith(survey.Members.Keys.Where(member => survey.Members[member] == address));
        }
    }

    /// <summary>The voters show that this set has no quorum, and the members that none of them has continued with a later set.</summary>
    private bool HasProof(RecoverySurvey survey) =>
        Set.Voters.All(voter => Responds(survey, voter) || _replacedVoters.Contains(voter.Id) || survey.Dead.Contains(voter.Address))
        && survey.Members.All(member => IsAccountedFor(survey, member.Key, member.Value));

    /// <summary>The records of the surviving voters decide which copies serve. Without any, the remaining copies do.</summary>
    private bool MayBeOutdated(RecoverySurvey survey, bool hasCopies)
    {
        Voter[] surviving = [.. Set.Voters.Where(voter => Responds(survey, voter))];
        bool decides = surviving.Length == 0 ? hasCopies : surviving.Any(voter => voter.Address == own);
        return decides && Set.Voters.Except(surviving).Count(voter => !witness.HasWitnessed(voter.Id)) >= Set.Majority;
    }

    private bool IsAccountedFor(RecoverySurvey survey, string member, string address) =>
        survey.Responses.GetValueOrDefault(address)?.Set is not null
        || _replacedMembers.Contains(member)
        || survey.Vacant.Contains(address);

    private bool HaveOthersAgreed(RecoverySurvey survey) => survey.Responses
        .All(silo => silo.Key == own || silo.Value.Set is null || silo.Value.State?.AgreedSet == Set.Number);
}
