using Grid.Client.Contracts;
using Grid.Client.Pipelines;
using Grid.Client.Telemetry;
using Grid.Formats.Buffers;

namespace Grid.Client.Hosting;

/// <summary>Sends batches as calls to shard grains, from an external client or a silo.</summary>
internal sealed class OrleansTransport(IGrainFactory grains) : IShardTransport, IClusterInfoSource
{
    /// <summary>The number of grain keys, each of which selects a gateway, that are tried to find a silo that supports a level.</summary>
    private const int MaxGatewayProbes = 16;

    private IShardGrain[] _shards = [];

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        // A silo's front forwards batches without first calling GetAsync, so the cache may be empty.
        IShardGrain[] shards = _shards;
        return ((uint)shard < (uint)shards.Length ? shards[shard] : grains.GetGrain<IShardGrain>(shard)).ExecuteAsync(request);
    }

    public async ValueTask<ClusterInfo> GetAsync()
    {
        ClusterInfo info = await grains.GetGrain<IGridManagementGrain>(0).GetClusterInfo().ConfigureAwait(false);
        IShardGrain[] shards = new IShardGrain[Math.Clamp(info.ShardCount, 0, ClusterInfo.ShardCountMax)];
        for (int shard = 0; shard < shards.Length; shard++)
            shards[shard] = grains.GetGrain<IShardGrain>(shard);
        _shards = shards;
        return info;
    }

    public async Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level)
    {
        for (int key = 0; key < MaxGatewayProbes; key++)
        {
            IGridManagementGrain gateway = grains.GetGrain<IGridManagementGrain>(key);
            if ((await gateway.GetClusterInfo().ConfigureAwait(false)).SupportedFormatLevel >= level)
                return await gateway.AsReference<IFormatLevelGrain>().RaiseFormatLevelAsync(level).ConfigureAwait(false);
        }

        FrontInfo cluster = await grains.GetGrain<IFrontGrain>(0).DescribeAsync().ConfigureAwait(false);
        return FormatLevelRefusal.Outdated(level, cluster.Silos.Select(GridAttributes.EndpointOf));
    }
}
