using Grid.Client.Contracts.Operator;
using Grid.Node.Time;
using Grid.Replication.Layout;
using Grid.Silo.Events;
using Grid.Silo.Membership.Peers;

namespace Grid.Silo.Rebalancing;

/// <summary>Supplies <see cref="PrimaryAffinity"/> with the silos' traffic, on the rebalance leader.</summary>
/// <remarks>The periodic polls of <see cref="SiloFactsCache"/> show when there is traffic to measure. Not thread-safe.</remarks>
internal sealed class AffinityWatch(SiloFactsCache siloFacts, EventRing events, TimeProvider time)
{
    private readonly PrimaryAffinity _affinity = new();

    /// <summary>Discards the state because another silo is the leader.</summary>
    public void Forget() => _affinity.Reset();

    /// <summary>Measures the traffic if that is due.</summary>
    /// <returns>The silo that should have the primaries, or null if they should be balanced.</returns>
    public async Task<string?> UpdateAsync(GridOptions options)
    {
        string? before = _affinity.Selected;
        bool isEnabled = options is { Rebalance: true, PrimaryAffinity: true, Replicas: > 0 };
        if (!isEnabled || (before is not null && !(siloFacts.Standings.IsActive(before) && siloFacts.Standings[before].TakesPrimaries)))
        {
            _affinity.Reset();
        }
        else if (siloFacts.ReadTraffic() is { Length: > 1 } known && _affinity.IsDue(known, time.NowMs))
        {
            await siloFacts.RefreshAsync();
            if (siloFacts.ReadTraffic() is { } current)
                _affinity.Measure(current, time.NowMs);
        }

        if (_affinity.Selected != before)
            Report(before);
        return _affinity.Selected;
    }

    private void Report(string? before)
    {
        string change = _affinity.Selected is null
            ? "the silo no longer attracts the primaries, so the rebalancer balances them"
            : "the silo attracts the primaries, because its Redis port receives most operations";
        events.Add(EventKind.Move, EventSeverity.Info, change, _affinity.Selected ?? before!);
    }
}
