using Grid.Client.Routing;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node;
using Grid.Node.Copies;
using Grid.Node.Primaries;
using Grid.Node.Stores;
using Grid.Replication.Copies;
using Grid.Silo.Telemetry;

namespace Grid.Tests.Simulation;

/// <summary>A silo's real node, and its entry points for batches and direct reads.</summary>
internal sealed class SimFront(SimSilo silo)
{
    /// <summary>Counts operations without publishing them.</summary>
    public static OperationMeter Meter => OperationMeter.Unpublished;

    public GridNode Node { get; } = CreateNode(silo);

    /// <summary>Forwards the batches of shards on other silos.</summary>
    public SimGrainCalls Elsewhere { get; } = new(silo.World, silo);

    public LocalShards Shards => Node.Primaries;

    public BatchDispatcher Batches => Node.Requests;

    public ReadExecutor Reads => Node.Requests.Reads;

    public ReplicaReads Replicas => Reads.Replicas;

    public static PooledBuffer HandOver(ReadOnlySpan<byte> bytes)
    {
        PooledBuffer buffer = PooledBuffer.Rent(bytes.Length + 1);
        buffer.Write(bytes);
        return buffer.HandOver();
    }

    /// <summary>Executes a request with direct reads, and checks that they are served only under a lease.</summary>
    public ReadOnlySpan<byte> Read(ReadOnlySpan<byte> request)
    {
        ReadOnlySpan<byte> reply = Reads.Execute(request, static _ => true, arrivedAt: 0);
        SpanReader results = new(reply);
        for (DirectReadReader reads = new(request); reads.MoveNext();)
        {
            bool isServed = OperationResult.Read(ref results).Status != DirectReadReader.Declined;
            silo.World.Count(isServed ? "DirectRead" : "DirectReadDeclined");
            int shard = ShardHash.Shard(reads.Key, silo.World.Plan.Shards);
            if (isServed)
                CheckLease(shard);
        }

        return reply;
    }

    private void CheckLease(int shard)
    {
        ShardCopy? primary = Shards.Find(shard)?.Copy;
        ShardCopy copy = primary ?? Replicas.Find(shard)!;
        if (primary is null)
            silo.World.Count("RemoteReplicaRead");
        if (silo.World.Now(silo).MonotonicMs >= (copy.ReadLease?.UntilMs ?? copy.FreshUntilMs))
            silo.World.Fail($"Shard {shard}, invariant 20: {silo.Name} serves a direct read without a lease.");
    }

    /// <summary>Creates a node on the world's memory and random numbers, and on the silo's clock.</summary>
    private static GridNode CreateNode(SimSilo silo)
    {
        World world = silo.World;
        NodeEnvironment environment = new()
        {
            Now = () => world.Now(silo),
            CpuTime = () => TimeSpan.FromMilliseconds(world.Now(silo).MonotonicMs),
            Hash = ShardHash.Shard,
            Route = RoutingExtensions.ShardOf,
            Background = new SimTurns(silo),
            HasLeasedCache = keyspace => world.Plan.Primary.LeasedCaches?.Contains(keyspace) is true,
            Stores = world.Database?.Connect(silo) ?? new NodeStores(),
            ReplicaReads = new ReplicaReads(shard => world.Plan.Replica.ReadLeases ? silo.Slot(shard).Copy : null)
            {
                Commands = static () => SimCommands.Host,
            },
        };
        return new GridNode(new CopyHost(silo.Name, world.Pages) { Entropy = world.Random }, new SimSettings(silo), environment);
    }
}

/// <summary>A request whose reply a callback receives, under the lock of the shard.</summary>
internal sealed class SimToken(bool canExecuteInline, Action<byte[]> answer) : ReplyToken
{
    public override bool CanExecuteInline => canExecuteInline;

    protected override void Answer(PooledBuffer reply)
    {
        answer(reply.Span.ToArray());
        reply.ReleaseReceived();
    }
}
