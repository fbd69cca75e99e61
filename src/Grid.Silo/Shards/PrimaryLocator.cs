using Grid.Client.Routing;
using Grid.Replication.Layout;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Requests;

namespace Grid.Silo.Shards;

/// <summary>Finds the silo on which work for a key is closest to its primary. Thread-safe.</summary>
/// <remarks>It reads only this silo's caches, so it never waits, and its result can be out of date during a move.</remarks>
internal sealed class PrimaryLocator(GridSettings settings, PrimaryMap primaries, SiloFactsCache silos)
{
    /// <summary>Returns the silo of a key's primary, or null if it is unknown, draining, suspended or demoted.</summary>
    public SiloAddress? FindHealthySilo(string keyspace, ReadOnlySpan<byte> key)
    {
        GridOptions options = settings.Current;
        if (primaries.SiloOf(options.Routing.ShardOf(keyspace, key, options.ShardCount)) is not { } silo)
            return null;
        Standings standings = silos.Standings;
        return standings.IsActive(silo) && standings[silo].TakesPrimaries ? SiloAddress.FromParsableString(silo) : null;
    }
}
