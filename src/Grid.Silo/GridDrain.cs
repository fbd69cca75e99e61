using Grid.Silo.Membership.Peers;
using Grid.Silo.Rebalancing;

namespace Grid.Silo;

/// <summary>Controls a silo's shutdown drain. Resolve it from the host's services, for example in a signal handler.</summary>
/// <remarks>
/// Using this class is optional: a stopping silo hands over its shards automatically (<see cref="GridOptions.DrainMs"/>). Thread-safe.
/// </remarks>
public sealed class GridDrain
{
    private readonly Drainer _drainer;
    private readonly SiloFactsCache _facts;

    internal GridDrain(Drainer drainer, SiloFactsCache facts)
    {
        _drainer = drainer;
        _facts = facts;
    }

    /// <summary>Gets whether every active silo that this one knows is leaving, as when the whole cluster stops.</summary>
    public bool IsClusterStopping => _facts.Active.All(static silo => silo.Leaving);

    /// <summary>
    /// Announces that the silo is about to stop. From then on, it reports not ready and receives no new copies or primaries.
    /// </summary>
    public void Announce() => _drainer.Leave();

    /// <summary>Stops waiting for the shards to move, so that the silo stops with the copies that it still has.</summary>
    public void EndWait() => _drainer.EndWait();
}
