using System.Collections.Concurrent;
using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Transport;

namespace Grid.Silo.Requests;

/// <summary>Sends a batch that has no route to its shard's grain, which Orleans locates or activates. Thread-safe.</summary>
internal sealed class ShardGrainCalls(IGrainFactory grains, ICallWatch watch) : IShardTransport
{
    private readonly ConcurrentDictionary<int, IShardGrain> _shards = new();

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        IShardGrain grain = _shards.GetOrAdd(shard, static (key, factory) => factory.GetGrain<IShardGrain>(key), grains);
        return watch.CallAsync(() => grain.ExecuteAsync(request));
    }
}
