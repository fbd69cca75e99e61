using Grid.Client.Pipelines;

namespace Grid.Client.Feeds;

/// <summary>A client's change feeds. The readers of a shard share one long poll, or several if there are many readers.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ChangeFeeds
{
    /// <summary>A change repeats the prefixes of all readers of its feed, and a shard accepts 1,024 polls in a batch.</summary>
    private const int ReadersPerFeed = 256;

    private readonly Lock _lock = new();
    private readonly ulong _client = BitConverter.ToUInt64(Guid.NewGuid().ToByteArray()) | 1;
    private readonly FeedRetries _retries = new();
    private readonly OperationDispatcher _dispatcher;
    private readonly int _pauseMs;
    private ShardPipeline[]? _shards;
    private List<ShardFeed>?[] _feeds = [];

    /// <param name="dispatcher">The client.</param>
    /// <param name="pauseMs">The pause between a response and the next poll of its shard.</param>
    public ChangeFeeds(OperationDispatcher dispatcher, int pauseMs = 0)
    {
        _dispatcher = dispatcher;
        _pauseMs = pauseMs;
        Keys = new KeyWatches(dispatcher, this);
    }

    /// <summary>Notifies the callers that wait for single keys.</summary>
    public KeyWatches Keys { get; }

    /// <summary>Returns the error for a feed that did not get the position of every shard in time.</summary>
    public static GridUnavailableException NotStarted(string keyspace, int timeoutMs) =>
        new($"Not every shard reported its position within {timeoutMs} ms. Run `grid status` to see which shards have no primary.")
        {
            Keyspace = keyspace,
        };

    /// <summary>Returns a feed of a shard that has capacity for another reader. A re-created cluster gets new feeds.</summary>
    /// <param name="shards">The cluster's shards.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="first">The number of the shard's feeds to skip, which keeps readers with large polls apart.</param>
    public ShardFeed Of(ShardPipeline[] shards, int shard, int first = 0)
    {
        lock (_lock)
        {
            if (_shards != shards)
            {
                _shards = shards;
                _feeds = new List<ShardFeed>?[shards.Length];
            }

            List<ShardFeed> feeds = _feeds[shard] ??= [];
            for (int i = first; ; i++)
            {
                // A shard holds one batch of polls for each client ID, and the IDs stay odd so that none is 0.
                while (feeds.Count <= i)
                    feeds.Add(new ShardFeed(_dispatcher, shard, shards.Length, _client + (2 * (ulong)feeds.Count), _pauseMs, _retries));
                if (feeds[i].Count < ReadersPerFeed)
                    return feeds[i];
            }
        }
    }

    /// <summary>Ends all enumerations when the client is disposed.</summary>
    public void Close()
    {
        ShardFeed[] all;
        lock (_lock)
            all = [.. _feeds.SelectMany(static feeds => feeds ?? [])];
        foreach (ShardFeed feed in all)
            feed.Close();
    }
}
