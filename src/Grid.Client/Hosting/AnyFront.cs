using Grid.Client.Contracts;
using Grid.Client.Feeds;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Transport;

namespace Grid.Client.Hosting;

/// <summary>Sends the batches of an external client that has no route to whichever front Orleans chooses. Thread-safe.</summary>
/// <param name="grains">The Orleans client.</param>
/// <param name="watch">Fails the calls whose gateway is gone, or null to leave that to Orleans.</param>
internal sealed class AnyFront(IGrainFactory grains, ICallWatch? watch) : IShardTransport
{
    /// <summary>A batch can be a poll for changes.</summary>
    private static readonly TimeSpan HoldTime = TimeSpan.FromMilliseconds(ShardFeed.WaitMs);

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        HeldBundles front = new(new FrontCarrier(grains.GetGrain<IFrontGrain>(shard)));
        return watch is null ? front.ExecuteAsync(shard, request) : watch.CallAsync(() => front.ExecuteAsync(shard, request), HoldTime);
    }
}
