using Grid.Replication.Consensus;

namespace Grid.Replication.Recovery;

/// <summary>A silo's part in a <see cref="CacheRecovery"/>, as sent in its handshake.</summary>
/// <param name="AgreedSet">
/// The number of the voter set that the silo would renew, or 0. A member has raised its epochs by then. A process that waits to join has no
/// set, and reports <see cref="AnySet"/>.
/// </param>
/// <param name="KnowsCluster">Whether it has the cluster's state, and can therefore write that back.</param>
/// <param name="HighestEpoch">The highest epoch that one of its copies had seen when it agreed.</param>
internal sealed record RecoveryState(long AgreedSet, bool KnowsCluster, long HighestEpoch = 0)
{
    public const long AnySet = -1;
}

/// <summary>The process that has responded at an address.</summary>
/// <param name="VoterId">The ID of its voter, which no other process has had.</param>
/// <param name="Set">The voter set that it uses, or null if it is not a member of this cluster.</param>
/// <param name="VotesIn">The number of the set in which it votes or last voted; 0 if none.</param>
/// <param name="IsLeaving">Whether it is stopping or holds no data, so that it renews the metadata only if no other member can.</param>
/// <param name="State">Its part in the recovery, or null if it takes none.</param>
/// <param name="IsForeign">Whether it belongs to another cluster.</param>
internal sealed record SurveyedSilo(Guid VoterId, VoterSet? Set, long VotesIn, bool IsLeaving, RecoveryState? State, bool IsForeign = false)
{
    /// <summary>Whether it has only just started, and may still find a quorum that the surveying silo doesn't know.</summary>
    public bool IsSearching => Set is null && !IsForeign && State?.AgreedSet != RecoveryState.AnySet;
}

/// <summary>The result of one round of handshakes with the voters and the members.</summary>
/// <param name="Responses">The responses by address, including this silo's own.</param>
/// <param name="Vacant">The addresses at which no process listens, by <see cref="Suspension.ExitEvidence"/>.</param>
/// <param name="Members">The address of each member that has not been declared dead, by the member's unique name.</param>
/// <param name="Dead">The addresses at which all members have been declared dead.</param>
internal sealed record RecoverySurvey(
    IReadOnlyDictionary<string, SurveyedSilo> Responses,
    IReadOnlyCollection<string> Vacant,
    IReadOnlyDictionary<string, string> Members,
    IReadOnlyCollection<string> Dead);
