using Grid.Client.Contracts;
using Grid.Client.Feeds;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Telemetry;

namespace Grid.Client.Hosting;

/// <summary>Sends batches and queries the cluster in plain grain calls, from an external client or a silo. Thread-safe.</summary>
/// <param name="grains">The Orleans client or silo.</param>
/// <param name="watch">Fails the calls whose silo is gone, or null to leave that to Orleans.</param>
internal sealed class GrainCalls(IGrainFactory grains, ICallWatch? watch = null) : IShardTransport, IClusterInfoSource
{
    /// <summary>The number of grain keys, each of which selects a gateway, that are tried to find a silo that supports a level.</summary>
    private const int MaxGatewayProbes = 16;

    /// <summary>A batch can be a poll for changes.</summary>
    private static readonly TimeSpan HoldTime = TimeSpan.FromMilliseconds(ShardFeed.WaitMs);

    private IShardGrain[] _shards = [];
    private volatile bool _usesFronts;

    /// <summary>
    /// Whether each batch goes through a front, as a bundle of one. If the cluster has users, external clients cannot call shard grains.
    /// </summary>
    public bool UsesFronts
    {
        get => _usesFronts;
        set => _usesFronts = value;
    }

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request) => WatchAsync(
        () => UsesFronts ? ThroughFrontAsync(grains.GetGrain<IFrontGrain>(shard), request) : GrainOf(shard).ExecuteAsync(request), HoldTime);

    public async ValueTask<ClusterInfo> GetAsync()
    {
        ClusterInfo info = await WatchAsync(grains.GetGrain<IGridManagementGrain>(0).GetClusterInfo).ConfigureAwait(false);
        IShardGrain[] shards = new IShardGrain[Math.Clamp(info.ShardCount, 0, ClusterInfo.ShardCountMax)];
        for (int shard = 0; shard < shards.Length; shard++)
            shards[shard] = grains.GetGrain<IShardGrain>(shard);
        _shards = shards;
        return info;
    }

    public Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level) => WatchAsync(() => RaiseThroughAnyGatewayAsync(level)).AsTask();

    private static async ValueTask<PooledBuffer> ThroughFrontAsync(IFrontGrain front, PooledBuffer request)
    {
        BatchBundle bundle = new(1);
        bundle.Add(0, request);
        BatchBundle answer = await front.ExecuteAsync(bundle).ConfigureAwait(false);
        while (answer.Count == 0 && answer.Ticket != 0)
            answer = await front.CollectAsync(answer.Ticket).ConfigureAwait(false);
        if (answer.Count == 1 && answer[0].Blob.Length > 0)
            return answer[0].Blob;
        answer.ReleaseReceived();
        throw new InvalidOperationException("The silo forwarded the batch but received no reply.");
    }

    private ValueTask<T> WatchAsync<T>(Func<ValueTask<T>> call, TimeSpan holdTime = default) =>
        watch is null ? call() : watch.CallAsync(call, holdTime);

    /// <summary>A silo's front forwards batches without first calling <see cref="GetAsync"/>, so the cache may be empty.</summary>
    private IShardGrain GrainOf(int shard) =>
        _shards is var shards && (uint)shard < (uint)shards.Length ? shards[shard] : grains.GetGrain<IShardGrain>(shard);

    private async ValueTask<FormatLevelRefusal?> RaiseThroughAnyGatewayAsync(int level)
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
