using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Primaries;
using Grid.Node.Settings;
using Grid.Replication.Time;

namespace Grid.Node.Replicas;

/// <summary>The services that all replicas of a node share.</summary>
/// <param name="Copies">The copies.</param>
/// <param name="Settings">The settings.</param>
/// <param name="Now">Returns the current time.</param>
/// <param name="Background">Loads snapshots and compares the data of delta syncs.</param>
/// <param name="Journal">Writes the copies to disk, if there is one.</param>
/// <param name="Checkpoints">Saves received snapshots to disk, if there is one.</param>
internal sealed record ReplicaServices(
    CopyHost Copies, INodeSettings Settings, Func<Instant> Now, TaskScheduler Background, CopyWriter? Journal, CopyBases? Checkpoints)
{
    /// <summary>The direct reads that reach the replicas.</summary>
    public ReplicaReads Reads { get; init; } = ReplicaReads.None;
}
