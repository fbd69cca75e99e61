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
internal sealed record SurveyedSilo(Guid VoterId, VoterSet? Set, long VotesIn, bool IsLeaving, RecoveryState? State);

/// <summary>The result of one round of handshakes with the voters, the members and the addresses that DNS lists.</summary>
internal sealed record RecoverySurvey
{
    /// <summary>The newest voter set that this silo knows.</summary>
    public required VoterSet Set { get; init; }

    /// <summary>The responses by address, including this silo's own.</summary>
    public required IReadOnlyDictionary<string, SurveyedSilo> Responses { get; init; }

    /// <summary>The addresses that refuse connections. A firewall can do that too.</summary>
    public required IReadOnlyCollection<string> Refusing { get; init; }

    /// <summary>The addresses that neither accept nor refuse connections.</summary>
    public required IReadOnlyCollection<string> Silent { get; init; }

    /// <summary>The addresses of the members that have not been declared dead.</summary>
    public required IReadOnlyCollection<string> Members { get; init; }

    /// <summary>The addresses at which all members have been declared dead.</summary>
    public required IReadOnlyCollection<string> Dead { get; init; }

    /// <summary>The addresses whose last members have stopped in order.</summary>
    public IReadOnlyCollection<string> Exited { get; init; } = [];

    /// <summary>The last answer of DNS. It is empty unless the cluster has a DNS name, and may recover without proof.</summary>
    public required IReadOnlyCollection<string> Listed { get; init; }

    /// <summary>Whether the last lookup has failed, so that <see cref="Listed"/> may be outdated.</summary>
    public required bool HasLookupFailed { get; init; }

    /// <summary>The newest voter set that this silo or a responding one knows.</summary>
    public VoterSet NewestSet =>
        Responses.Values.Select(static silo => silo.Set).Append(Set).OfType<VoterSet>().MaxBy(static set => set.Number)!;
}
