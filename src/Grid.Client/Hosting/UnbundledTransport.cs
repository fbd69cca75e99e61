using Grid.Client.Contracts;
using Grid.Client.Feeds;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Buffers;

namespace Grid.Client.Hosting;

/// <summary>
/// Sends an unbundled batch to its shard grain. If the cluster has users, clients cannot call that grain, so the batch goes through a front
/// as a bundle of one.
/// </summary>
internal sealed class UnbundledTransport(IGrainFactory grains, GatewayWatch? watch) : IShardTransport, IClusterInfoSource
{
    /// <summary>A batch can be a poll for changes.</summary>
    private static readonly TimeSpan HoldTime = TimeSpan.FromMilliseconds(ShardFeed.WaitMs);

    private readonly OrleansTransport _direct = new(grains);
    private volatile bool _hasUsers;

    /// <summary>Whether the cluster is known to have users.</summary>
    public bool HasUsers
    {
        set => _hasUsers = value;
    }

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        ValueTask<PooledBuffer> call = _hasUsers
            ? ThroughFrontAsync(grains.GetGrain<IFrontGrain>(shard), request)
            : _direct.ExecuteAsync(shard, request);
        return new(call.AsTask().WatchedBy(watch, HoldTime));
    }

    public Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level) => _direct.RaiseFormatLevelAsync(level).WatchedBy(watch);

    public async ValueTask<ClusterInfo> GetAsync()
    {
        ClusterInfo info = await _direct.GetAsync().AsTask().WatchedBy(watch).ConfigureAwait(false);
        _hasUsers = info.HasUsers;
        return info;
    }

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
}
