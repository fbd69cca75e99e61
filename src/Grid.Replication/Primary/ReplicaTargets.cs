using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Grid.Replication.Records;

namespace Grid.Replication.Primary;

/// <summary>
/// Decides which silos should hold a shard's replicas. By default the primary keeps the existing replicas and fills vacancies with the best
/// silos. With a desired placement it starts a replica on each named silo, temporarily exceeding the replica count. A replica elsewhere
/// leaves the in-sync set only when enough healthy members remain, and is stopped only after that.
/// </summary>
/// <remarks>Not thread-safe. This class produces no effects.</remarks>
/// <param name="shard">The shard.</param>
/// <param name="own">The primary's silo, which needs no replica.</param>
/// <param name="links">The primary's links.</param>
internal sealed class ReplicaTargets(int shard, string own, LinkTable links)
{
    /// <summary>
    /// The number of unanswered requests to a live silo before another silo is also asked. About 90 s with default settings.
    /// </summary>
    private const int AsksMax = 120;

    private readonly Dictionary<string, (long AtMs, int Times)> _asked = [];
    private string[]? _named;

    /// <summary>The desired placement, or null if none is set.</summary>
    public IReadOnlyList<string>? Named => _named;

    /// <summary>The silos that have been asked to start a replica.</summary>
    public IEnumerable<string> Asked => _asked.Keys;

    /// <summary>Whether departed silos are expected to return with their copies.</summary>
    public bool AwaitsSilos { get; set; }

    /// <summary>Whether a silo is about to join the cluster.</summary>
    public bool IsSiloJoining { get; set; }

    /// <summary>The membership version of the live silos from which the replicas are chosen. It is only reported.</summary>
    public long MembershipVersion { get; set; }

    /// <summary>The standings of the silos. A change takes effect with the next tick.</summary>
    public Standings Standings { get; set; } = Standings.Healthy;

    /// <summary>Sets the desired placement. Null allows any silo.</summary>
    public void Name(IEnumerable<string>? silos) =>
        _named = silos is null ? null : [.. silos.Where(silo => silo != own).Distinct().Order(StringComparer.Ordinal)];

    /// <inheritdoc cref="Standing.IsVacating"/>
    public bool IsAvoided(string silo) => Standings.Vacating.Contains(silo);

    /// <summary>Returns whether a silo's application has taken its heap. Such a silo is also avoided.</summary>
    public bool LacksHeap(string silo) => IsAvoided(silo) && Standings[silo].Demotion == DemotionKind.NoHeap;

    /// <summary>Returns whether a silo is in the desired placement.</summary>
    public bool IsNamed(string silo) => _named is not null && _named.Contains(silo);

    /// <summary>Returns whether a desired placement is set and excludes the silo.</summary>
    public bool IsUnwanted(string silo) => _named is not null && !_named.Contains(silo);

    /// <summary>Returns whether a member lets the shard do without a demoted replica. One that a move left behind does not.</summary>
    public bool CanReplace(string member, string demoted, ShardRecord record, int replicas) =>
        Standings[member].CanReplace(Standings[demoted]) && !(IsUnwanted(member) && IsNamed(demoted) && CountNamed(record) >= replicas);

    /// <summary>Returns the silos that should hold a replica, but have no link.</summary>
    public string[] FindUnlinked(HashSet<string> alive, ShardRecord record, int replicas) =>
        AreAllLinked(alive, record, replicas) ? [] : [.. Choose(alive, record, replicas).Where(silo => !links.TryFind(silo, out _))];

    /// <summary>
    /// Returns whether every target silo already has a link. This is the usual case and lets a tick skip <see cref="Choose"/>.
    /// </summary>
    public bool AreAllLinked(HashSet<string> alive, ShardRecord record, int replicas)
    {
        int linked = 0;
        foreach (PrimaryLink link in links)
            linked += alive.Contains(link.Silo) ? 1 : 0;

        // A cluster with too few silos has no target for the missing replicas.
        if (linked < replicas && linked < alive.Count - (alive.Contains(own) ? 1 : 0))
            return false;
        foreach (CopyName member in record.InSync)
        {
            if (member != record.Primary && !links.TryFind(member.Silo, out _) && alive.Contains(member.Silo))
                return false;
        }

        foreach (string silo in _named ?? [])
        {
            if (!links.TryFind(silo, out _) && alive.Contains(silo))
                return false;
        }

        return true;
    }

    /// <summary>
    /// Returns the silos that should hold a replica: the named silos, those that hold one, and the best of the others until there are
    /// enough. A silo that has repeatedly failed to attach does not count toward the total.
    /// </summary>
    public List<string> Choose(HashSet<string> alive, ShardRecord record, int replicas)
    {
        IEnumerable<string> wanted = links.Select(link => link.Silo).Union(_named ?? []).Where(silo => !LacksHeap(silo));
        List<string> silos = [.. wanted.Union(record.Members.Select(member => member.Silo)).Where(alive.Contains).Order(StringComparer.Ordinal)];
        List<string> candidates = [.. ReplicaPlacement.Rank(shard, alive.Except(silos).Where(silo => silo != own && !IsAvoided(silo)))];
        while (silos.Count(IsExpected) < replicas && candidates.MinBy(silo => RankOf(silo, silos)) is { } best)
        {
            candidates.Remove(best);
            silos.Add(best);
        }

        return silos;
    }

    /// <summary>Returns whether a chosen silo has yet to attach, or a joining silo will fill a vacancy.</summary>
    public bool ExpectsReplica(HashSet<string> alive, ShardRecord record, int replicas)
    {
        List<string> chosen = Choose(alive, record, replicas);
        return (IsSiloJoining && chosen.Count < replicas) || chosen.Exists(silo => IsExpected(silo) && !links.TryFind(silo, out _));
    }

    /// <summary>Records a request to a silo. Returns false if the previous one was less than <paramref name="pauseMs"/> ago.</summary>
    public bool TryAsk(string silo, long nowMs, int pauseMs)
    {
        (long atMs, int times) = _asked.GetValueOrDefault(silo, (long.MinValue / 2, 0));
        if (nowMs - atMs < pauseMs)
            return false;
        _asked[silo] = (nowMs, times + 1);
        return true;
    }

    /// <summary>Resets a silo's count of unanswered requests when its replica comes online.</summary>
    public void OnFollows(string silo)
    {
        if (_asked.TryGetValue(silo, out (long AtMs, int Times) asked))
            _asked[silo] = (asked.AtMs, 0);
    }

    /// <summary>Allows a silo to be asked again immediately.</summary>
    public void ForgetAsked(string silo) => _asked.Remove(silo);

    /// <summary>A demoted silo adds no in-sync copy, and one more copy on a crowded silo could stop the writes of all its shards.</summary>
    private (bool, bool, StandingReason, int, MemoryLevel) RankOf(string silo, List<string> chosen)
    {
        Standing standing = Standings[silo];
        string zone = standing.State.Zone;
        int inZone = string.IsNullOrEmpty(zone)
            ? 0
            : chosen.Append(own).Count(holder => !IsAvoided(holder) && Standings[holder].State.Zone == zone);
        return (!standing.HoldsUpCommits, standing.State.Memory == MemoryLevel.Crowded, standing.Reason, inZone, standing.State.Memory);
    }

    /// <summary>Counts the wanted replicas that are in sync or follow as demoted ones.</summary>
    private int CountNamed(ShardRecord record) =>
        links.Count(link => IsNamed(link.Silo) && (record.Names(link.Copy) || Standings.Demoted.Contains(link.Silo)));

    private bool IsExpected(string silo) => _asked.GetValueOrDefault(silo).Times < AsksMax;

    /// <summary>Removes members outside the desired placement from the next in-sync set, as long as enough remain.</summary>
    /// <param name="kept">The healthy members.</param>
    /// <param name="replicas">The number of members to keep.</param>
    public void DropUnwanted(List<CopyName> kept, int replicas)
    {
        foreach (CopyName member in kept.Where(member => IsUnwanted(member.Silo)).ToArray())
        {
            if (kept.Count <= replicas)
                return;
            kept.Remove(member);
        }
    }
}
