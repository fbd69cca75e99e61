using Grid.Client.Contracts.Operator;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Commands.Doctor;

/// <summary>Cluster-wide checks: shard health, and the number of copies relative to silos and zones.</summary>
internal static class ClusterChecks
{
    public static void Check(ClusterStatus status, Findings findings)
    {
        SiloStatus[] active = [.. status.Silos.Where(static silo => silo.State == "Active" && !silo.Draining)];
        int wanted = status.Replicas + 1;
        foreach (SiloStatus slow in status.Silos.Where(static silo => silo.DemotionReason is not null))
            findings.Warn("silo.demoted", $"Silo {slow.Name} is demoted because {slow.DemotionReason}. Writes can have one copy fewer.",
                "Check its CPU limit, network and disk, or replace it. To make commits wait for it, set Grid:DemoteSlowSilos to false.");
        CheckShards(status, wanted, Math.Min(wanted, active.Length), findings);
        if (active.Length < wanted)
            findings.Error("replicas.silos", $"Each shard needs {wanted} copies, but the silos can hold only {active.Length}.",
                $"Run at least {wanted} silos that accept copies, or lower Grid:Replicas.");
        else if (active.Length == wanted && wanted > 1)
            findings.Note("replicas.silos",
                $"There are {active.Length} silos for {wanted} copies of each shard. If a silo fails, its copies cannot be replaced until it returns.",
                "Run one more silo than there are copies so that shards can regain full redundancy.");
        CheckZones(status, active, wanted, findings);
    }

    private static void CheckShards(ClusterStatus status, int wanted, int reachable, Findings findings)
    {
        ShardStatus[] unserved = [.. status.Shards.Where(static shard => shard.Primary is null)];
        if (unserved.Length > 0)
            findings.Error("shards.unserved", $"{Shards(unserved)} not served: {unserved[0].Problem}.",
                "Restart the silos that held their copies. If the data or the record is permanently lost, run 'grid shard accept-loss SHARD'.");
        ShardStatus[] underReplicated = [.. status.Shards.Where(shard => shard.Primary is not null && shard.InSync.Count < reachable)];
        if (underReplicated.Length > 0)
            findings.Warn("insync.below", $"{Shards(underReplicated)} below the target of {wanted} in-sync copies.",
                "Wait if syncs are in progress ('grid status --watch'); otherwise check the logs, network and memory of the replicas' silos.");
        ShardStatus[] faulted = [.. status.Shards.Where(static shard => shard.Copies.Any(static copy => copy.Faulted))];
        if (faulted.Length > 0)
            findings.Error("insync.faulted",
                $"{Shards(faulted)} syncing uncompressed to a replica that received three corrupt payloads in a row: " +
                faulted[0].Copies.First(static copy => copy.Faulted).Fault,
                "Check that silo's log, memory and network adapter. Compression resumes after Grid:FaultedMs without a corrupt payload.");
        ShardStatus[] slow = [.. status.Shards.Where(static shard => shard.Laggards.Count > 0)];
        if (slow.Length > 0)
            findings.Warn("insync.laggards", $"{Shards(slow)} written faster than a replica can follow.",
                "Raise Grid:SyncPinBytesMax, or give that silo more network bandwidth and CPU.");
    }

    private static void CheckZones(ClusterStatus status, SiloStatus[] active, int wanted, Findings findings)
    {
        SiloStatus[] unnamed = [.. active.Where(static silo => silo.Zone.Length == 0)];
        if (unnamed.Length == active.Length)
            return;
        if (unnamed.Length > 0)
            findings.Warn("zones.unnamed",
                $"Some silos have no zone ({string.Join(", ", unnamed.Select(static silo => silo.Name).Take(8))}) while others do. " +
                "Each of them counts as its own zone.",
                "Set Silo:Zone on all silos or on none.");
        ILookup<string, SiloStatus> zones = active.ToLookup(static silo => silo.Zone.Length > 0 ? silo.Zone : silo.Address);
        if (zones.Count < wanted)
            findings.Warn("zones.few",
                $"Each shard needs {wanted} copies, but the silos are in only {zones.Count} zone(s), so a zone failure loses more than one copy.",
                "Start silos in more zones, or lower Grid:Replicas.");
        if (zones.Count < 2)
            return;
        Dictionary<string, string> zoneOf = active.ToDictionary(static silo => silo.Address, static silo => silo.Zone);
        ShardStatus[] together = [.. status.Shards.Where(shard => shard.InSync.Count > 1 && shard.InSync.Select(silo => zoneOf.GetValueOrDefault(silo, silo)).Distinct().Count() == 1)];
        if (together.Length > 0)
            findings.Warn("zones.together", $"{Shards(together)} stored entirely in one zone.",
                "Wait for rebalancing to finish (see 'grid status'). Grid:Rebalance must be true.");
        int least = zones.Min(static zone => zone.Count()), most = zones.Max(static zone => zone.Count());
        if (most > 2 * least)
            findings.Note("zones.uneven", $"The zones have {least} to {most} silos, so the silos in the smallest zone hold the most data.",
                "Spread the silos evenly across the zones.");
    }

    private static string Shards(ShardStatus[] shards) =>
        $"{shards.Length} of the shards ({string.Join(", ", shards.Take(8).Select(static shard => shard.Shard))}{(shards.Length > 8 ? " ..." : "")}) {(shards.Length == 1 ? "is" : "are")}";
}
