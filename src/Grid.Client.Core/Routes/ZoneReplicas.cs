using Grid.Client.Contracts;

namespace Grid.Client.Routes;

/// <summary>Chooses the replicas that keep a client's gets in its zone.</summary>
internal static class ZoneReplicas
{
    /// <summary>Returns the index of a silo for each shard, or -1 where the gets go to the primary.</summary>
    /// <param name="siloOfShard">The index of each primary's silo.</param>
    /// <param name="replicas">The replicas on each silo, or null without zones.</param>
    /// <param name="zone">The client's zone. Without one, all gets go to the primaries.</param>
    public static int[] Choose(int[] siloOfShard, IReadOnlyList<ISiloReplicas>? replicas, string? zone)
    {
        int[] chosen = [.. siloOfShard.Select(static _ => -1)];
        if (string.IsNullOrEmpty(zone) || replicas is null)
            return chosen;
        bool[] isNear = [.. replicas.Select(silo => silo.Zone == zone)];
        for (int silo = 0; silo < replicas.Count; silo++)
        {
            foreach (int shard in isNear[silo] ? replicas[silo].Shards : [])
            {
                if (shard < chosen.Length && !isNear.ElementAtOrDefault(siloOfShard[shard]))
                    chosen[shard] = silo;
            }
        }

        return chosen;
    }
}
