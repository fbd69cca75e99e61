using Grid.Tests.Simulation.Progress;

namespace Grid.Tests.Simulation;

/// <content>The names of the profiles that have their own tests.</content>
internal static partial class FaultProfile
{
    /// <summary>The desired placement changes constantly, and silos shut down.</summary>
    public const string Placements = "Wishes";

    /// <summary>Shards lose all their in-sync copies, and an operator accepts the loss.</summary>
    public const string Losses = "Losses";

    /// <summary>First primaries are lost before they have a replica.</summary>
    public const string Founding = "Founding";

    /// <summary>Silos have disks, and lose power, often all at once.</summary>
    public const string Power = "Power";

    /// <summary>Silos lose power, and their disks are slow, have outages and corrupt data.</summary>
    public const string BadDisks = "BadDisks";

    /// <summary>Transactions cross shards while processes are killed, often all at once, and disks are slow or full.</summary>
    public const string Kills = "Kills";

    /// <summary>As <see cref="Kills"/>, but silos also lose power and flushes fail.</summary>
    public const string Crashes = "Crashes";

    /// <inheritdoc cref="Congestion.CongestionScenario"/>
    public const string LimitedBandwidth = "LimitedBandwidth";

    /// <inheritdoc cref="ProgressScenario.Join"/>
    public const string BusyJoin = "BusyJoin";

    /// <inheritdoc cref="ProgressScenario.LargeKey"/>
    public const string LargeKey = "LargeKey";

    /// <inheritdoc cref="ProgressScenario.Drain"/>
    public const string BusyDrain = "BusyDrain";

    /// <inheritdoc cref="ProgressScenario.Survivor"/>
    public const string Survivor = "Survivor";

    /// <summary>Writes are rare, so copies become idle between them, as in a real silo.</summary>
    public const string Quiet = "Quiet";

    /// <summary>Silos pause and are partitioned, and decide themselves who is suspended and who is declared dead.</summary>
    public const string Pauses = "Pauses";

    /// <summary>Clients depend on the order of their calls, while calls are lost and primaries change.</summary>
    public const string Callers = "Callers";

    /// <summary>Long procedures keep shards busy while primaries change.</summary>
    public const string Busy = "Busy";

    /// <summary>Copies often return after their backlog has passed, some with writes that were rolled back.</summary>
    public const string Deltas = "Deltas";

    /// <summary>Transactions cross shards, under the random faults of the plan.</summary>
    public const string Transactions = "Transactions";

    /// <summary>Transactions cross shards while primaries are replaced often.</summary>
    public const string TransactionFailovers = "TransactionFailovers";

    /// <summary>Transactions cross shards while silos lose power.</summary>
    public const string PersistedTransactions = "PersistedTransactions";

    /// <summary>Transactions cross shards while an operator accepts losses.</summary>
    public const string TransactionLosses = "TransactionLosses";

    /// <summary>Redis clients use the ports of all silos while primaries are replaced often.</summary>
    public const string RedisPort = "RedisPort";

    /// <summary>The same clients only pipeline scripts and transactions.</summary>
    public const string RedisChains = "RedisChains";

    /// <summary>Copies are taken over between two items of a frame, while connections break.</summary>
    public const string FrameTakeovers = "FrameTakeovers";
    public const string MixedLanes = "MixedLanes";

    /// <summary>One silo lacks duplex connections until it is upgraded, while connections break.</summary>
    public const string MixedRoutes = "MixedRoutes";

    /// <summary>The large writes of one shard take long to reach its replicas.</summary>
    public const string SlowShard = "SlowShard";

    /// <summary>A write-behind keyspace has a faulty database, while silos crash and primaries are deposed.</summary>
    public const string WriteBehind = "WriteBehind";

    /// <summary>As <see cref="WriteBehind"/>, with a write-through keyspace.</summary>
    public const string WriteThrough = "WriteThrough";

    /// <summary>A write-behind keyspace has a faulty database, while silos lose power.</summary>
    public const string PersistedWriteBehind = "PersistedWriteBehind";

    /// <summary>As <see cref="PersistedWriteBehind"/>, with a write-through keyspace.</summary>
    public const string PersistedWriteThrough = "PersistedWriteThrough";

    /// <summary>Silos have delay, packet loss and stutter, and are demoted rightly and wrongly, while others fail.</summary>
    public const string SlowSilos = "SlowSilos";

    /// <summary>As <see cref="SlowSilos"/>, while silos lose power.</summary>
    public const string PersistedSlowSilos = "PersistedSlowSilos";

    /// <summary>A slow replica is demoted, and is needed again.</summary>
    public const string DemotedReplica = "DemotedReplica";
}
