namespace Grid.Replication.Layout;

/// <summary>Limits the concurrent moves of each silo, so that a large cluster rebalances as quickly as a small one.</summary>
/// <remarks>A move takes a slot on its old and new primary, and on every silo that gains or loses a copy.</remarks>
internal sealed class MoveSlots(int slotsPerSilo)
{
    private readonly Dictionary<string, int> _taken = [];

    /// <summary>Returns whether every silo that a move involves has a free slot.</summary>
    public bool AreFree(ShardPresent shard, ShardPlaces target) =>
        SilosOf(shard, target).All(silo => _taken.GetValueOrDefault(silo) < slotsPerSilo);

    /// <summary>Counts a move.</summary>
    public void Take(ShardPresent shard, ShardPlaces target)
    {
        foreach (string silo in SilosOf(shard, target))
            _taken[silo] = _taken.GetValueOrDefault(silo) + 1;
    }

    private static HashSet<string> SilosOf(ShardPresent shard, ShardPlaces target)
    {
        HashSet<string> silos = [.. shard.InSync];
        silos.SymmetricExceptWith(target.Copies);
        silos.Add(shard.Primary);
        silos.Add(target.Primary);
        return silos;
    }
}
