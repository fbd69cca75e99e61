using Grid.Replication.Demotion;
using Grid.Replication.Layout;

namespace Grid.Tests.Simulation.Placement;

/// <summary>The invariants S1 to S4 of <c>placement.md</c>. They use the silos' facts, and not the standings that are under test.</summary>
internal static class PlacementChecks
{
    /// <summary>The windows with errors after which a disk counts as failed, and one for the report.</summary>
    private const int FailedDiskTicks = 4;

    /// <summary>Checks a silo's demotions after a window.</summary>
    public static void CheckDemotion(PlacementModel model, ModelSilo silo, bool hadHeap)
    {
        if (!silo.HasFailedDisk && !silo.Leaks)
        {
            silo.FailedDiskTicks = 0;
            return;
        }

        ModelSilo[] peers = [.. model.Reachable.Where(peer => peer != silo)];
        bool isAllowed = peers.Length >= 2
            && 2 * (1 + peers.Count(static peer => peer.HasFailedDisk)) <= peers.Length
            && !DemotionPolicy.WouldLoseZone(silo.Zone, peers.Select(static peer => peer.Zone), model.Replicas);
        silo.FailedDiskTicks = silo.HasFailedDisk && isAllowed ? silo.FailedDiskTicks + 1 : 0;
        if (silo.FailedDiskTicks >= FailedDiskTicks && silo.Report.Kind < DemotionKind.FailedDisk)
            throw model.Violation($"S1: {silo.Name} is not demoted for its failed disk");
        int working = peers.Count(peer => model.Standings[peer.Name].State.Demotion < DemotionKind.FailedDisk);
        if (hadHeap && silo.Report.Kind == DemotionKind.NoHeap && working <= model.MinInSync)
            throw model.Violation($"S1: {silo.Name} gives up its copies, although writes then need a failed disk");
    }

    /// <summary>Checks the silo that a primary has chosen for a vacancy.</summary>
    public static void CheckReplacement(PlacementModel model, ModelShard shard, string silo)
    {
        ModelSilo chosen = model[silo];
        ModelSilo[] better = [.. model.Reachable.Where(other => IsHealthy(other) && !IsCrowded(model, other))
            .Where(other => !shard.Holders.Contains(other.Name))];
        string[] zones = [.. shard.Holders.Where(other => other != silo && !MustVacate(model[other])).Select(other => model[other].Zone)];
        string? flaw = better.Length == 0 ? null
            : IsCrowded(model, chosen) ? "is nearly full"
            : chosen.Tenure != SiloTenure.Proven || IsDemoted(model, chosen) ? "is unproven or demoted"
            : chosen.Zone.Length > 0 && zones.Contains(chosen.Zone) && better.Any(other => !zones.Contains(other.Zone)) ? "shares a zone"
            : null;
        if (flaw is not null)
            throw model.Violation($"S3: shard {shard.Number} replaces a copy on {silo}, which {flaw}");
    }

    /// <summary>Checks a step of the rebalancer.</summary>
    public static void CheckStep(PlacementModel model, ShardPresent shard, ShardStep step)
    {
        if (step.HandOverTo is { } receiver && IsDemoted(model, model[receiver]) && IsHealthy(model[shard.Primary]))
            throw model.Violation($"S4: shard {shard.Shard} moves its primary to the demoted {receiver}");
    }

    /// <summary>Returns what a cluster at rest lacks, or null. Shards without a primary are left out.</summary>
    public static string? FindUnsettled(PlacementModel model)
    {
        ModelShard[] shards = [.. model.Shards.Where(static shard => shard.Primary is not null)];
        ModelSilo[] staying = [.. model.Reachable.Where(static silo => !MustVacate(silo))];
        if (shards.Length == 0 || staying.Length == 0)
            return null;
        bool balances = shards.Length == model.Shards.Count && !model.Reachable.Any(static silo => silo.IsLeaving);
        string? flaw = shards.Select(shard => FindFlaw(model, shard, staying, balances)).OfType<string>().FirstOrDefault();
        if (flaw is not null || !balances)
            return flaw;
        return FindImbalance(model, staying)
            ?? staying.Where(static silo => !silo.IsReady).Select(static silo => $"{silo.Name} is not ready").FirstOrDefault();
    }

    private static string? FindFlaw(PlacementModel model, ModelShard shard, ModelSilo[] staying, bool balances)
    {
        int wanted = Math.Min(model.Replicas + 1, staying.Length);
        int copies = staying.Count(silo => shard.Holders.Contains(silo.Name));
        bool hasMemory = staying.Any(silo => !shard.Holders.Contains(silo.Name) && silo.CapacityBytes == ModelSilo.AmpleBytes);
        if (copies < wanted && (hasMemory || copies == shard.Holders.Length))
            return $"shard {shard.Number} has {copies} of {wanted} possible copies";
        if (balances && copies > model.Replicas && shard.Holders.Length > model.Replicas + 1)
            return $"shard {shard.Number} has too many copies";
        ModelSilo[] inSync = [.. shard.InSync.Select(silo => model[silo])];
        ModelSilo primary = model[shard.Primary!];
        foreach (ModelSilo replica in shard.Holders[1..].Select(silo => model[silo]).Where(static silo => !MustVacate(silo)))
        {
            DemotionKind demotion = IsDemoted(model, replica) ? replica.Report.Kind : DemotionKind.None;
            bool isReplaced = inSync.Any(other => other != primary && !MustVacate(other) && other.Report.Kind < demotion);
            if (inSync.Contains(replica) == isReplaced)
                return $"shard {shard.Number} {(isReplaced ? "waits for" : "does not wait for")} {replica.Name}";
        }

        bool hasBetterPrimary = IsDemoted(model, primary) && inSync.Any(IsHealthy);
        return balances && hasBetterPrimary ? $"shard {shard.Number} has its primary on the demoted {primary.Name}" : null;
    }

    /// <summary>Looks for a move within a zone that would even out the healthy silos, or relieve a crowded one.</summary>
    private static string? FindImbalance(PlacementModel model, ModelSilo[] staying)
    {
        ModelSilo[] healthy = [.. staying.Where(IsHealthy)];
        foreach (ModelSilo to in healthy.Where(static silo => silo.CapacityBytes == ModelSilo.AmpleBytes))
        {
            foreach (ModelSilo from in healthy.Where(silo => silo.Zone == to.Zone))
            {
                bool canGive = model.Shards.Any(shard => shard.Holders.Contains(from.Name) && !shard.Holders.Contains(to.Name));
                if (canGive && (IsCrowded(model, from) || model.CopiesOn(from.Name) > model.CopiesOn(to.Name) + 1))
                    return $"{from.Name} has {model.CopiesOn(from.Name)} copies, and {to.Name} has {model.CopiesOn(to.Name)}";
            }
        }

        return model.Shards
            .Where(shard => IsHealthy(model[shard.Primary!]))
            .Where(shard => shard.InSync.Any(silo => IsHealthy(model[silo]) && PrimariesOn(shard.Primary) > PrimariesOn(silo) + 1))
            .Select(static shard => $"{shard.Primary} has too many primaries")
            .FirstOrDefault();

        int PrimariesOn(string? silo) => model.Shards.Count(shard => shard.Primary == silo);
    }

    private static bool IsHealthy(ModelSilo silo) => silo is { Tenure: SiloTenure.Proven, IsLeaving: false, Report.IsDemoted: false };

    private static bool MustVacate(ModelSilo silo) => silo.IsLeaving || silo.Report.Kind == DemotionKind.NoHeap;

    /// <summary>Of several slow silos, only the first counts.</summary>
    private static bool IsDemoted(PlacementModel model, ModelSilo silo) => silo.Report.Kind == DemotionKind.Slow
        ? silo == model.Silos.First(static other => other.Report.Kind == DemotionKind.Slow)
        : silo.Report.IsDemoted;

    private static bool IsCrowded(PlacementModel model, ModelSilo silo) => model.Standings[silo.Name].State.Memory == MemoryLevel.Crowded;
}
