namespace Grid.Tests.Simulation.Network;

internal enum DnsFault
{
    None,
    Fails,
    Lags,
    Freezes,
    ListsLostPods,

    /// <summary>Each side of a partition gets only its own addresses.</summary>
    HidesSides,
}

/// <summary>Resolves the name that all pods have as their seed.</summary>
internal sealed class NameServer(PodNetwork network)
{
    private const int LagSeconds = 30;

    private readonly List<string[]> _history = [];
    private readonly HashSet<string> _everListed = [];
    private int _faultSince;

    public DnsFault Fault { get; private set; }

    public void Begin(DnsFault fault)
    {
        Fault = fault;
        _faultSince = _history.Count - 1;
    }

    public void Tick()
    {
        _history.Add([.. network.Sides.Keys]);
        _everListed.UnionWith(_history[^1]);
    }

    /// <summary>Returns the answer, or null if the lookup fails.</summary>
    public string[]? Resolve(Pod asker) => Fault switch
    {
        DnsFault.Fails => null,
        DnsFault.Lags => _history[Math.Max(0, _history.Count - LagSeconds)],
        DnsFault.Freezes => _history[_faultSince],
        DnsFault.ListsLostPods => [.. _everListed],
        DnsFault.HidesSides => [.. network.Sides.Keys.Where(address => network.Sides[address] == network.Sides[asker.Address])],
        _ => _history[^1],
    };
}
