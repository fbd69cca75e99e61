using Grid.Commands;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Node.Replicas;
using Grid.Node.Settings;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Transport;

namespace Grid.Node;

/// <summary>
/// The copies of one machine, with one entry for requests and one for replication. The host decides which copies are primaries and which
/// are replicas, and gives each an owner that reaches the rest of the cluster.
/// </summary>
/// <remarks>Thread-safe. The node starts no thread or timer, and the host disposes the copies.</remarks>
internal sealed class GridNode
{
    private readonly INodeSettings _settings;
    private readonly NodeEnvironment _environment;
    private readonly ReplicaServices _replicaServices;
    private readonly Func<KeyspaceRouting> _readRouting;

    public GridNode(CopyHost copies, INodeSettings settings, NodeEnvironment environment)
    {
        _settings = settings;
        _environment = environment;
        _readRouting = () => settings.Current.Routing;
        _replicaServices = new ReplicaServices(
            copies, settings, environment.Now, environment.Background, environment.Journal, environment.Checkpoints)
        {
            Reads = environment.ReplicaReads,
        };
        Copies = copies;
        ReadExecutor reads = new(Primaries, ReadLayout, environment.Route, environment.Meter, environment.Now)
        {
            Replicas = environment.ReplicaReads,
            HasLeasedCache = environment.HasLeasedCache,
        };
        Requests = new BatchDispatcher(Primaries, reads, () => settings.Current.ShardCount);
        Replication = new PairReceiver(copies, environment.Now);
    }

    public CopyHost Copies { get; }

    /// <summary>The primaries that accept requests. An owner adds its host after the start, and removes it when the term ends.</summary>
    public LocalShards Primaries { get; } = new();

    /// <summary>The entry for batches, direct reads and direct queries.</summary>
    public BatchDispatcher Requests { get; }

    /// <summary>The entry for the items that other machines send to this one's replicas.</summary>
    public PairReceiver Replication { get; }

    /// <summary>Creates the host of a term. Call this under the copy's lock, and then start the primary in a step of the host.</summary>
    /// <param name="copy">The copy.</param>
    /// <param name="token">The copy's newest owner token.</param>
    /// <param name="record">The shard record that names the copy as primary.</param>
    /// <param name="owner">Executes the primary's effects.</param>
    /// <param name="commands">The commands and permissions.</param>
    /// <param name="turns">Runs one item at a time, in the context that the owner's effects need.</param>
    /// <param name="workers">Runs procedures and other long calls.</param>
    public ShardHost CreatePrimary(
        ShardCopy copy, long token, ShardRecord record, IShardOwner owner, CommandHost commands, IWorkQueue turns, IWorkQueue workers)
    {
        ShardHost host = new(copy, Create, owner, commands, new ShardScheduling(_environment.Now, _environment.CpuTime, turns, workers));
        host.Primary.ConnectStores(_environment.Stores.GatewayFor(host));
        return host;

        ShardPrimary Create(IPrimaryOutput output)
        {
            NodeOptions options = _settings.Current;
            ShardPrimary primary = new(copy, token, record, options.Primary, Copies.Entropy, output);
            primary.ServeOnlyOwnKeys(options.ShardCount, _environment.Hash, _readRouting);
            return primary;
        }
    }

    /// <summary>Creates the host of a shard's replica. It takes the copy when it starts to follow, or resumes.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="owner">Reaches the shard's primary.</param>
    /// <param name="turns">Runs one task at a time, in the context that the owner needs.</param>
    public ReplicaHost CreateReplica(int shard, IReplicaOwner owner, TaskScheduler turns) => new(shard, owner, turns, _replicaServices);

    private (int ShardCount, KeyspaceRouting Routing) ReadLayout()
    {
        NodeOptions options = _settings.Current;
        return (options.ShardCount, options.Routing);
    }
}
