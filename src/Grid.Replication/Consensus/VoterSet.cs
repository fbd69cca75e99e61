using System.Collections.Immutable;

namespace Grid.Replication.Consensus;

/// <summary>A voter of the metadata store.</summary>
/// <param name="Id">The random id of the voter's state. A silo that loses that state becomes a different voter, even at the same
/// address.</param>
/// <param name="Address">The last known address, as HOST:PORT.</param>
/// <param name="Zone">The failure zone, or empty if the voter is its own zone.</param>
internal sealed record Voter(Guid Id, string Address, string Zone = "")
{
    public override string ToString() => $"{Address}/{Id.ToString()[..8]}";
}

/// <summary>
/// An immutable set of voters. A quorum of the set chooses its successor (<see cref="Succession"/>), so only one set can make decisions at
/// any time.
/// </summary>
internal sealed record VoterSet
{
    private const int RenewalShift = 32;
    private const long FirstVoterMask = 0x7FFF_FFFF;

    /// <summary>The random id assigned when the cluster was bootstrapped.</summary>
    public required Guid Cluster { get; init; }

    /// <summary>The set's number, which increases with each successor.</summary>
    public required long Number { get; init; }

    public required ImmutableArray<Voter> Voters { get; init; }

    public int Majority => (Voters.Length / 2) + 1;

    /// <summary>A count that rises whenever a new set is forced after a quorum has lost its state.</summary>
    public long Renewals => Number >> RenewalShift;

    /// <summary>Returns the first set of a new cluster.</summary>
    public static VoterSet First(Guid cluster, Voter firstVoter) => new() { Cluster = cluster, Number = 1, Voters = [firstVoter] };

    /// <summary>Returns the regular successor of this set.</summary>
    public VoterSet Next(ImmutableArray<Voter> voters) => new() { Cluster = Cluster, Number = Number + 1, Voters = voters };

    /// <summary>
    /// Returns a successor forced by an operator. Its number is above any that the old voters could still reach, and includes a hash of the
    /// founder so that two concurrent renewals get different numbers.
    /// </summary>
    /// <param name="firstVoter">The only voter.</param>
    /// <param name="minRenewals">The lowest acceptable <see cref="Renewals"/> of the successor.</param>
    public VoterSet Renewed(Voter firstVoter, long minRenewals = 0) => new()
    {
        Cluster = Cluster,
        Number = (Math.Max(Renewals + 1, minRenewals) << RenewalShift) + (firstVoter.Id.GetHashCode() & FirstVoterMask),
        Voters = [firstVoter],
    };

    public Voter? Find(Guid voter) => Voters.FirstOrDefault(one => one.Id == voter);

    public bool Equals(VoterSet? other) => other is not null && Cluster == other.Cluster && Number == other.Number && Voters.SequenceEqual(other.Voters);

    public override int GetHashCode() => HashCode.Combine(Cluster, Number);

    public override string ToString() => $"set {Number} [{string.Join(", ", Voters)}]";
}
