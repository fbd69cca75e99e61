using Grid.Client.Contracts.Operator;
using Grid.Silo.Resources;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Installation.Rollouts;

/// <summary>Decides from a cluster's status whether a rollout may continue. Each check returns the obstacle, or null.</summary>
internal static class RolloutHealth
{
    /// <summary>Returns the active member with a name, or null.</summary>
    public static SiloStatus? Find(ClusterStatus status, string name) =>
        status.Silos.Where(silo => silo.Name == name && silo.State == "Active").MaxBy(static silo => silo.Weight);

    /// <summary>Checks that the named silos serve, and that every shard has all the copies it can have.</summary>
    public static string? CheckReady(ClusterStatus status, IReadOnlyCollection<string> names) => CheckSilos(status, names)
        ?? CheckCopies(status, Math.Min(status.Replicas + 1, names.Count) - (HasDemoted(status, names) ? 1 : 0), ignored: null)
        ?? CheckVoters(status, names.Count);

    /// <summary>Checks that the cluster is ready, and that nothing is moving.</summary>
    /// <remarks>A demoted silo is out of sync and lacks its share indefinitely, which must not prevent adding its replacement.</remarks>
    public static string? CheckSettled(ClusterStatus status, IReadOnlyCollection<string> names) =>
        CheckReady(status, names) ?? status.Rebalance?.State switch
        {
            "Settled" or "Paused" => null,
            "Waiting" => HasDemoted(status, names) ? null : "rebalancing is delayed by Grid:RebalanceDelayMs or Grid:NodeLeftDelayMs",
            _ => "the shards are being rebalanced",
        };

    /// <summary>Checks that the other silos can serve every shard without one silo, whose own health does not matter.</summary>
    /// <param name="status">The status.</param>
    /// <param name="name">The silo that is to stop.</param>
    /// <param name="others">All other silos.</param>
    /// <param name="isPermanent">Whether the others must also have replaced its copies.</param>
    public static string? CheckCanStop(ClusterStatus status, string name, IReadOnlyCollection<string> others, bool isPermanent)
    {
        string? address = Find(status, name)?.Address;
        return CheckSilos(status, others)
            ?? CheckCopies(status, Math.Min(status.Replicas + (isPermanent ? 1 : 0), others.Count), address)
            ?? CheckVoters(status, others.Count + (address is null ? 0 : 1));
    }

    /// <summary>Checks that every shard has a copy on another silo, and that the copies which fit elsewhere have moved.</summary>
    public static string? CheckMovesEnded(ClusterStatus status, string? address) =>
        CheckCopies(status, required: 1, address) ?? (status.Rebalance?.State == "Moving" ? "the shards are being rebalanced" : null);

    /// <summary>Returns whether a silo has refused a copy for which it has no memory.</summary>
    public static bool LacksMemoryForCopies(ClusterStatus status) =>
        status.ResourceWarnings?.Any(static warning => warning.Check == Condition.SyncLacksMemory.Check) is true;

    public static string? CheckSilos(ClusterStatus status, IEnumerable<string> names) => names
        .Select(name => Find(status, name) switch
        {
            null => $"{name} is not an active member of the cluster",
            { Weight: 0 } => $"{name} does not respond",
            { Draining: true } => $"{name} is draining",
            { Disk.Trouble: { } trouble } => $"{name} cannot write to its disk: {trouble}",
            _ => null,
        })
        .FirstOrDefault(static obstacle => obstacle is not null);

    private static bool HasDemoted(ClusterStatus status, IEnumerable<string> names) =>
        names.Any(name => Find(status, name)?.DemotionReason is not null);

    private static string? CheckCopies(ClusterStatus status, int required, string? ignored)
    {
        HashSet<string> serving =
            [.. from silo in status.Silos where silo is { State: "Active", Weight: > 0 } && silo.Address != ignored select silo.Address];
        if (status.Shards.FirstOrDefault(static shard => shard.Primary is null) is { } unserved)
            return $"shard {unserved.Shard} has no primary";
        int lacking = status.Shards.Count(shard => shard.InSync.Count(serving.Contains) < required);
        return lacking == 0 ? null : $"{lacking} shards have fewer than {required} in-sync copies{(ignored is null ? "" : " on other silos")}";
    }

    private static string? CheckVoters(ClusterStatus status, int silos) =>
        status.Records is { } records && VoterStates.CountVoting(records) < Math.Min(records.Keepers.Count, silos)
            ? $"only {VoterStates.CountVoting(records)} of the {records.Keepers.Count} metadata voters can vote"
            : null;
}
