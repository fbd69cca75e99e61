using Grid.Replication.Demotion;

namespace Grid.Replication.Layout;

/// <summary>The standing of every silo, as a pure function of their facts. A standing restricts only its own silo.</summary>
/// <remarks>Immutable. Silos with the same facts compute the same standings.</remarks>
internal sealed class Standings
{
    private readonly Dictionary<string, Standing> _bySilo;

    /// <summary>Computes the standings of the live silos.</summary>
    public Standings(IReadOnlyCollection<SiloState> silos)
    {
        // Of two silos that find themselves slow at once, the second withdraws.
        Slow = silos.Where(static silo => silo.Demotion == DemotionKind.Slow).Select(static silo => silo.Silo).Min(StringComparer.Ordinal);
        _bySilo = silos.ToDictionary(static silo => silo.Silo, Judge);
        Standing[] holders = [.. silos.Select(silo => this[silo.Silo]).Where(static silo => silo.Reason != StandingReason.NoData)];
        Active = [.. holders.Where(static silo => !silo.State.IsInactive)];
        Vacating = holders.Where(static silo => silo.IsVacating).Select(static silo => silo.State.Silo).ToHashSet();
        Demoted = holders.Where(static silo => !silo.HoldsUpCommits).Select(static silo => silo.State.Silo).ToHashSet();
        Staying = [.. LayoutSilo.Staying(ToLayout()).Select(static silo => silo.Silo)];
    }

    /// <summary>The standings in which every silo is healthy.</summary>
    public static Standings Healthy { get; } = new([]);

    /// <summary>The active silos that may hold data, in the order of the input.</summary>
    public IReadOnlyList<Standing> Active { get; }

    /// <summary>The active silos that can have copies; see <see cref="LayoutSilo.Staying"/>.</summary>
    public IReadOnlyList<string> Staying { get; }

    /// <summary>The silos whose copies must move.</summary>
    public IReadOnlySet<string> Vacating { get; }

    /// <summary>The silos that do not hold up commits.</summary>
    public IReadOnlySet<string> Demoted { get; }

    /// <summary>The one silo that is demoted for being slow, or null.</summary>
    public string? Slow { get; }

    /// <summary>Returns a silo's standing. An unknown silo counts as healthy.</summary>
    public Standing this[string silo] => _bySilo.GetValueOrDefault(silo);

    public bool IsActive(string silo) => _bySilo.TryGetValue(silo, out Standing standing) && !standing.State.IsInactive;

    /// <summary>Returns the planner's input.</summary>
    public IEnumerable<LayoutSilo> ToLayout() => Active.Select(static silo =>
        new LayoutSilo(silo.State.Silo, silo.State.Zone, silo.State.Weight, silo.IsVacating)
        {
            Leaving = silo.State.IsLeaving,
            Returns = silo.State.Returns,
            Standing = silo,
        });

    /// <summary>Counts the demoted replicas that a shard does without as in sync, so that no move or rollout waits for them.</summary>
    public ShardPresent CountDemoted(ShardPresent shard, int minInSync)
    {
        bool doesWithout = Demoted.Count > 0 && shard.InSync.Count(silo => !Vacating.Contains(silo)) > Math.Max(1, minInSync);
        return doesWithout ? shard with { InSync = [.. shard.InSync.Union(shard.Linked.Where(Demoted.Contains))] } : shard;
    }

    /// <summary>Returns why an active silo does not have its share although it is meant to get one, or null.</summary>
    public string? FindMissingShare() => Active
        .Select(static silo => silo.Reason switch
        {
            StandingReason.OnTrial => $"silo {silo.State.Silo} is on trial (Grid:TrialPeriodMs)",
            StandingReason.Starting => $"the application of silo {silo.State.Silo} is starting",
            StandingReason.Slow or StandingReason.FailedDisk or StandingReason.NoHeap => $"silo {silo.State.Silo} is demoted",
            _ => null,
        })
        .FirstOrDefault(static reason => reason is not null);

    private Standing Judge(SiloState silo)
    {
        DemotionKind demotion = silo.Demotion == DemotionKind.Slow && silo.Silo != Slow ? DemotionKind.None : silo.Demotion;
        StandingReason reason = (silo, demotion) switch
        {
            ({ IsDataless: true }, _) => StandingReason.NoData,
            ({ IsLeaving: true }, _) => StandingReason.Leaving,
            ({ IsDrained: true }, _) => StandingReason.Drained,
            (_, DemotionKind.NoHeap) => StandingReason.NoHeap,
            ({ IsInactive: true }, _) => StandingReason.Inactive,
            (_, DemotionKind.FailedDisk) => StandingReason.FailedDisk,
            (_, DemotionKind.Slow) => StandingReason.Slow,
            ({ Tenure: SiloTenure.Starting }, _) => StandingReason.Starting,
            ({ Tenure: SiloTenure.OnTrial }, _) => StandingReason.OnTrial,
            _ => StandingReason.Healthy,
        };
        return new Standing(silo, reason, demotion);
    }
}
