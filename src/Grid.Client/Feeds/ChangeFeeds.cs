using Grid.Client.Pipelines;

namespace Grid.Client.Feeds;

/// <summary>A client's change feeds. Each shard has one long poll in flight, shared by all readers.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="dispatcher">The client.</param>
/// <param name="pauseMs">The pause between a response and the next poll of its shard.</param>
internal sealed class ChangeFeeds(OperationDispatcher dispatcher, int pauseMs = 0)
{
    private readonly Lock _lock = new();
    private readonly ulong _client = BitConverter.ToUInt64(Guid.NewGuid().ToByteArray()) | 1;
    private ShardPipeline[]? _shards;
    private ShardFeed?[] _feeds = [];

    /// <summary>Returns the feed for a shard. A re-created cluster gets new feeds.</summary>
    public ShardFeed Of(ShardPipeline[] shards, int shard)
    {
        lock (_lock)
        {
            if (_shards != shards)
                (_shards, _feeds) = (shards, new ShardFeed?[shards.Length]);
            return _feeds[shard] ??= new ShardFeed(dispatcher, shard, shards.Length, _client, pauseMs);
        }
    }

    /// <summary>Ends all enumerations when the client is disposed.</summary>
    public void Close()
    {
        lock (_lock)
        {
            foreach (ShardFeed? feed in _feeds)
                feed?.Close();
        }
    }
}
