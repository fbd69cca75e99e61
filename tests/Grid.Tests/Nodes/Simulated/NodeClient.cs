using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Tests.Simulation;
using Grid.Transport;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>Connects a real client to the nodes. Its batches and replies overtake each other, and can reach a deposed primary.</summary>
internal sealed class NodeClient(NodeCluster cluster) : IShardTransport, IClusterInfoSource
{
    private readonly World _world = cluster.World;

    public IGrid Connect()
    {
        GridClientOptions options = new()
        {
            Timeout = TimeSpan.FromSeconds(3),
            BatchOperationsMin = _world.Random.Between(1, 3),
            BatchOperationsMax = 4,
            ResendAfter = TimeSpan.FromMilliseconds(500),
        };
        Random jitter = new(_world.Random.Below(int.MaxValue));
        OperationDispatcher dispatcher = new(options, new ShardRouter(this), this, cluster.Scheduler, cluster.Scheduler, jitter);
        return new GridClient(dispatcher, new SimClient.NoSerializer());
    }

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() =>
        new(new ClusterInfo(NodeCluster.Shards, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "simulated"));

    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        TaskCompletionSource<PooledBuffer> response = new();
        byte[] bytes = request.Span.ToArray();
        cluster.Send(() =>
        {
            ShardHost host = (_world.Happens(0.1) ? _world.Random.Pick(cluster.Nodes).Node.Primaries.Find(shard) : null)
                ?? cluster.PrimaryOf(shard).Host;
            host.Submit(new SimToken(_world.Random.Chance(0.8), Respond), SimFront.HandOver(bytes));
        });
        return new(response.Task);

        void Respond(byte[] reply) => cluster.Send(() =>
        {
            if (ReplyHeader.Read(reply).RefusedForReplicas)
                _world.Count("Deferred");
            if (!cluster.MustKeepLinks(shard) && _world.Happens(0.01))
                response.SetException(new TimeoutException("The reply was lost."));
            else
                response.SetResult(SimFront.HandOver(reply));
        });
    }
}
