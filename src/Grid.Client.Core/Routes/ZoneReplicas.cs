using Grid.Client.Contracts;

namespace Grid.Client.Routes;

/// <summary>Chooses the replicas that keep a client's gets in its zone.</summary>
internal static class ZoneReplicas
{
    /// <summary>Returns the index of a silo for each shard, or -1 where the gets go to the primary.</summary>
    /// <param name="info">The locations of the copies.</param>
    /// <param name="zone">The client's zone. Without one, all gets go to the primaries.</param>
    public static int[] Choose(FrontInfo info, string? zone)
    {
        int[] chosen = [.. info.SiloOfShard.Select(static _ => -1)];
        if (string.IsNullOrEmpty(zone) || info.Replicas is not { } replicas)
            return chosen;
        bool[] isNear = [.. replicas.Select(silo => silo.Zone == zone)];
        for (int silo = 0; silo < replicas.Length; silo++)
        {
            foreach (int shard in isNear[silo] ? replicas[silo].Shards : [])
            {
                if (shard < chosen.Length && !isNear.ElementAtOrDefault(info.SiloOfShard[shard]))
                    chosen[shard] = silo;
            }
        }

        return chosen;
    }
}
