using System.Collections.Immutable;

namespace Grid.Replication.Suspension;

/// <summary>
/// The silos that a quorum has suspended because they stopped responding. A suspended silo keeps its process, its membership and its
/// copies, but it has no primaries, is in no in-sync set that has an alternative, and has no vote.
/// </summary>
/// <remarks>
/// Immutable. The cluster stores one value and changes it by compare-and-set. That orders the decisions: if a partition splits the cluster
/// into equal halves, the half that writes first is the quorum from then on, and only the other half can later be declared dead.
/// </remarks>
/// <param name="Version">The number of changes so far.</param>
/// <param name="Silos">The suspended silos. May include silos that have died since the last change.</param>
internal sealed record Suspensions(long Version, ImmutableArray<string> Silos)
{
    /// <summary>The number of witnesses that is enough in a cluster of any size.</summary>
    public const int MaxWitnesses = 10;

    /// <summary>The value of a cluster that has never suspended a silo.</summary>
    public static Suspensions None { get; } = new(0, []);

    /// <summary>Returns how many of the silos that are not suspended must agree to suspend one of them: half, rounded up.</summary>
    public static int Quorum(int silos) => Math.Min((silos + 1) / 2, MaxWitnesses);

    /// <summary>Returns whether a silo is suspended.</summary>
    public bool Contains(string silo) => Silos.Contains(silo);

    /// <summary>Returns the value that suspends a silo, or null if the witnesses are not a quorum.</summary>
    /// <param name="silo">The unresponsive silo.</param>
    /// <param name="witnesses">The silos, including the caller, that get no response from it and that know this version.</param>
    /// <param name="members">The active members of the cluster, including the suspended ones.</param>
    /// <param name="dataSilos">The members that hold data, or null for all. Only they count toward the quorum and its size.</param>
    public Suspensions? Suspend(
        string silo, IEnumerable<string> witnesses, IReadOnlyCollection<string> members, IReadOnlyCollection<string>? dataSilos = null)
    {
        string[] deciding = [.. (dataSilos ?? members).Except(Silos)];
        int votes = witnesses.Intersect(deciding).Count(witness => witness != silo);
        bool isWorking = members.Contains(silo) && !Contains(silo);
        return isWorking && votes > 0 && votes >= Quorum(deciding.Length) ? Next(Silos.Add(silo), members) : null;
    }

    /// <summary>
    /// Returns one value that suspends every silo whose witnesses are a quorum, or null if there is no such silo. The result is that of
    /// consecutive changes, so the loss of a zone needs a single write.
    /// </summary>
    /// <param name="witnesses">The witnesses of each unresponsive silo, as for <see cref="Suspend"/>.</param>
    /// <param name="members">The active members of the cluster, including the suspended ones.</param>
    /// <param name="dataSilos">The members that hold data, or null for all.</param>
    public Suspensions? SuspendAll(
        IReadOnlyDictionary<string, List<string>> witnesses,
        IReadOnlyCollection<string> members,
        IReadOnlyCollection<string>? dataSilos = null)
    {
        Suspensions next = this;
        foreach ((string silo, List<string> confirming) in witnesses)
            next = next.Suspend(silo, confirming, members, dataSilos) ?? next;
        return next.Version == Version ? null : next with { Version = Version + 1 };
    }

    /// <summary>Returns the value that ends a silo's suspension, or null if the silo does not reach every working silo yet.</summary>
    /// <param name="silo">The suspended silo. Only that silo may write the result, after its primaries have stepped down.</param>
    /// <param name="responsive">The silos that currently respond to it.</param>
    /// <param name="members">The active members of the cluster, including the suspended ones.</param>
    public Suspensions? Resume(string silo, IEnumerable<string> responsive, IReadOnlyCollection<string> members) =>
        Contains(silo) && !members.Except(Silos).Except(responsive).Any() ? Next(Silos.Remove(silo), members) : null;

    /// <summary>
    /// Returns whether a silo may vote to declare another silo dead that may still be running. The silos that are not suspended may hold
    /// the only in-sync copies, so they must not be declared dead by the other side of a partition.
    /// </summary>
    public bool AllowsDeathVote(string voter, string silo) => Contains(silo) && !Contains(voter);

    /// <summary>Creates the next version. Dropping former members keeps the list bounded.</summary>
    private Suspensions Next(ImmutableArray<string> silos, IReadOnlyCollection<string> members) =>
        new(Version + 1, [.. silos.Where(members.Contains)]);
}
