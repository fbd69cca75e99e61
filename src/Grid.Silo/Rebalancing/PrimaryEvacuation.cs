using Grid.Node.Copies;
using Grid.Replication.Layout;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>Hands this silo's primaries over to other silos, because it is draining or demoted.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed partial class PrimaryEvacuation(SiloFactsCache siloFacts, CopyHost host, HandOvers handOvers, ILogger<Drainer> logger)
{
    /// <summary>Returns the other silos that are staying.</summary>
    public string[] Targets() => [.. siloFacts.Standings.Staying.Where(silo => silo != host.Silo)];

    /// <summary>Returns whether a primary remains that another silo could take.</summary>
    public bool HasPrimaries() => host.All.Any(copy => ReceiversOf(copy).Length > 0);

    /// <summary>Hands over each primary that can move to the healthiest replica silo with the fewest primaries for its weight.</summary>
    /// <param name="isDrain">True to move pinned primaries too, and to retry failed handovers sooner.</param>
    /// <param name="obstacle">Called just before each handover. Returns a reason to skip it, or null.</param>
    public async Task HandOverAsync(bool isDrain, Func<string?> obstacle)
    {
        Dictionary<string, double> load = Targets()
            .Select(siloFacts.Of)
            .ToDictionary(static facts => facts.Silo, static facts => facts.Primaries / (double)facts.Weight);
        Standings standings = siloFacts.Standings;
        List<(HostedCopy Hosted, string To)> moves = [];
        foreach (HostedCopy hosted in host.All.Where(hosted => isDrain || !hosted.IsPinned).OrderBy(static hosted => hosted.Shard))
        {
            string? receiver = ReceiversOf(hosted)
                .Where(silo => handOvers.Pauses.Left(hosted.Shard, silo, isDrain) == TimeSpan.Zero)
                .Where(silo => isDrain || standings[silo].Reason < standings[host.Silo].Reason)
                .MinBy(silo => (standings[silo].SuccessorRank, load.GetValueOrDefault(silo), silo));
            if (receiver is null)
                continue;
            load[receiver] = load.GetValueOrDefault(receiver) + (1.0 / siloFacts.Of(receiver).Weight);
            moves.Add((hosted, receiver));
        }

        await Task.WhenAll(moves.Select(async move =>
        {
            int shard = move.Hosted.Shard;
            if (await handOvers.MoveAsync(shard, host.Silo, move.To, () => obstacle() ?? WhyOutdated(move.Hosted, move.To)) is { } problem)
                LogNotHandedOver(shard, move.To, problem);
        }));
    }

    /// <summary>While a handover waits for its turn, the rebalancer can move the primary, and the receiver can begin to stop.</summary>
    private string? WhyOutdated(HostedCopy hosted, string receiver) =>
        ReceiversOf(hosted).Contains(receiver) ? null : "the primary has moved, or the receiver is no longer available";

    private string[] ReceiversOf(HostedCopy hosted) =>
        hosted.Primary is { IsDown: false } primary && Targets() is { Length: > 0 } targets
            ? hosted.Use(_ => primary.Record.Members.Select(static member => member.Silo).Where(targets.Contains).ToArray())
            : [];

    [LoggerMessage(EventId = 2515, Level = LogLevel.Debug, Message = "Shard {Shard} has not been handed over to silo {Silo} yet: {Reason}")]
    private partial void LogNotHandedOver(int shard, string silo, string reason);
}
