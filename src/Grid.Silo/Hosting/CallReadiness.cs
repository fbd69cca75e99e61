using Grid.Client;
using Grid.Replication.Suspension;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Requests;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Finds the states of the cluster in which an application's calls fail although its own silo is healthy.</summary>
/// <remarks>Thread-safe. A failover in progress does not count: calls wait for it, and all instances would be unready at once.</remarks>
internal sealed class CallReadiness(
    SiloMembership membership,
    PeerHeartbeat heartbeat,
    SilenceLimits limits,
    ClusterBootstrap bootstrap,
    PrimaryMap primaries,
    GridSettings settings,
    IOptions<GridClientOptions> client,
    VoterStatus? voters = null)
{
    /// <summary>Whether the application can run without the grid, so that a condition of the whole cluster must not make it unready.</summary>
    public bool IsOptional => client.Value.Optional;

    /// <summary>Whether lost shards return by themselves, so that they must not take the instances that supervise them out of service.</summary>
    public bool HealsShards => settings.Current.RecoversWithoutProof;

    /// <summary>
    /// Whether a silo that waits for the cluster or for its copies shares that with all instances, and protects no data by being unready.
    /// Without a quorum no copy can move, but data that is neither a cache nor on disk may still be recovered from the running silos.
    /// </summary>
    public bool IsWaitShared =>
        voters is { IsQuorumLost: true } && settings.Current is { Profile: GridProfile.Cache } or { DataDirectory.Length: > 0 };

    /// <summary>Returns the reason why reads or writes cannot succeed, or null.</summary>
    public string? Obstacle()
    {
        GridOptions options = settings.Current;
        IReadOnlyList<string> active = membership.Current.Data.Active;
        if (bootstrap.Known is null)
            return $"the new cluster has no shards yet; it has {active.Count} of {options.BootstrapSilos} silos (Grid:BootstrapSilos)";
        if (active.Count <= options.MinInSync)
            return $"writes need {options.MinInSync + 1} silos (Grid:MinInSync), and the cluster has {active.Count}";
        int silent = active.Count(silo => heartbeat.SilenceMs(silo) >= 2 * limits.SuspendMs);
        if (silent > 0 && (2 * silent >= active.Count || voters is { IsQuorumLost: true }))
            return $"{silent} of the {active.Count} silos do not respond, and their shards have not failed over";
        return Enumerable.Range(0, options.ShardCount).Any(shard => primaries.SiloOf(shard) is not null) ? null : "no shard has a primary";
    }
}
