using Grid.Replication.Layout;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;

namespace Grid.Silo.Rebalancing;

/// <summary>The placement of the shards, as their primaries report it.</summary>
internal sealed class PlacementPoll
{
    private readonly Dictionary<int, long> _epochs = [];

    /// <summary>The shards that have a primary. If two silos report one, the higher epoch counts.</summary>
    public Dictionary<int, ShardPresent> Shards { get; } = [];

    /// <summary>The spare copies of each silo that responded.</summary>
    public Dictionary<string, int[]> Spares { get; } = [];

    /// <summary>The <see cref="LayoutSilo.CapacityBytes"/> of each silo that responded.</summary>
    public Dictionary<string, long> Capacities { get; } = [];

    /// <summary>Whether all active silos responded. A silo that is shutting down has no primaries and may not respond.</summary>
    public bool IsComplete { get; private set; } = true;

    /// <summary>Polls the reachable silos that hold data.</summary>
    public static async Task<PlacementPoll> RunAsync(SiloMembership.View view, SiloFactsCache siloFacts)
    {
        PlacementPoll poll = new();
        SiloPlaces?[] answers = await Task.WhenAll(view.Data.Reachable.Select(siloFacts.PlacesOfAsync));
        foreach ((string silo, SiloPlaces? places) in view.Data.Reachable.Zip(answers))
        {
            if (places is null)
                poll.IsComplete &= !view.Active.Contains(silo);
            else
                poll.Add(silo, places);
        }

        return poll;
    }

    /// <summary>Returns the epoch of a shard's primary, or 0 if it has none.</summary>
    public long EpochOf(int shard) => _epochs.GetValueOrDefault(shard);

    private void Add(string silo, SiloPlaces places)
    {
        Spares[silo] = places.Spares ?? [];
        Capacities[silo] = places.CapacityBytes;
        foreach (PrimaryPlace place in places.Primaries.Where(place => place.Epoch > EpochOf(place.Shard)))
        {
            _epochs[place.Shard] = place.Epoch;
            Shards[place.Shard] = place.ToPresent(silo);
        }
    }
}
