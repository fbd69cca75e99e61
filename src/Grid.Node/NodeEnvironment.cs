using Grid.Node.Disks;
using Grid.Node.Primaries;
using Grid.Node.Stores;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Silo.Telemetry;
using Grid.Transport;

namespace Grid.Node;

/// <summary>What a <see cref="GridNode"/> needs from its host: a silo, an in-process grid or a simulation.</summary>
internal sealed record NodeEnvironment
{
    /// <summary>Returns the current time.</summary>
    public required Func<Instant> Now { get; init; }

    /// <summary>Returns the CPU time of the current thread.</summary>
    public Func<TimeSpan> CpuTime { get; init; } = ThreadCpuTime.Read;

    /// <summary>Returns the shard that a key hashes to.</summary>
    public required ShardOfKey Hash { get; init; }

    /// <summary>Returns the shard of a key under its keyspace's routing.</summary>
    public required ReadExecutor.ShardOfKey Route { get; init; }

    /// <summary>The backing stores of the keyspaces for which the routing has settings.</summary>
    public NodeStores Stores { get; init; } = new();

    /// <summary>Finds the replicas for direct reads. By default, they find none.</summary>
    public ReplicaReads ReplicaReads { get; init; } = ReplicaReads.None;

    /// <inheritdoc cref="ReadExecutor.HasLeasedCache"/>
    public Func<string, bool> HasLeasedCache { get; init; } = static _ => false;

    /// <summary>Counts the direct reads.</summary>
    public OperationMeter Meter { get; init; } = OperationMeter.Unpublished;

    /// <summary>Loads snapshots and compares the data of delta syncs, at a low priority.</summary>
    public TaskScheduler Background { get; init; } = TaskScheduler.Default;

    /// <summary>Writes the copies to the journal. Null if the host never has a disk.</summary>
    public CopyWriter? Journal { get; init; }

    /// <summary>Saves received snapshots as checkpoints. Null if the host never has a disk.</summary>
    public CopyBases? Checkpoints { get; init; }
}
