using Grid.Client.Feeds;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;

namespace Grid.Resp.Tracking;

/// <summary>Implements <see cref="IKeyFeed"/> with a <see cref="KeyFeedShard"/> for every shard.</summary>
internal sealed class KeyFeed : IKeyFeed
{
    private readonly OperationDispatcher _dispatcher;
    private readonly string _keyspace;
    private readonly KeyPlacement _placement;
    private readonly KeyFeedShard[] _shards;

    /// <param name="dispatcher">The client, which must know the cluster.</param>
    /// <param name="feeds">The client's feeds.</param>
    /// <param name="keyspace">The keyspace's name.</param>
    /// <param name="listener">Receives the changes.</param>
    public KeyFeed(OperationDispatcher dispatcher, ChangeFeeds feeds, string keyspace, IKeyFeedListener listener)
    {
        _dispatcher = dispatcher;
        _keyspace = keyspace;
        _placement = dispatcher.Routing.PlacementOf(keyspace);
        ShardPipeline[] pipelines = dispatcher.Shards;
        _shards = new KeyFeedShard[pipelines.Length];
        for (int shard = 0; shard < _shards.Length; shard++)
            _shards[shard] = new KeyFeedShard(dispatcher.Router, feeds.Of(pipelines, shard), keyspace, shard, _shards.Length, listener);
        Started = StartAsync();
    }

    public Task Started { get; }

    public async Task<bool> CatchUpAsync(IReadOnlyCollection<int>? shards)
    {
        // After a change of the routing, the caller's keys can be in other shards than it knows.
        IEnumerable<KeyFeedShard> wanted = shards is null || _dispatcher.Routing.PlacementOf(_keyspace) != _placement
            ? _shards
            : shards.Select(shard => _shards[shard]);
        bool[] responded = await Task.WhenAll(wanted.Select(static shard => shard.CatchUpAsync())).ConfigureAwait(false);
        return !responded.Contains(false);
    }

    public void Dispose()
    {
        foreach (KeyFeedShard shard in _shards)
            shard.Feed.Remove(shard);
    }

    private async Task StartAsync()
    {
        foreach (KeyFeedShard shard in _shards)
            shard.Feed.Add(shard);
        TimeSpan timeout = _dispatcher.Options.Timeout;
        Task positions = Task.WhenAll(_shards.Select(static shard => shard.Started));
        try
        {
            await positions.WaitAsync(timeout, _dispatcher.Clock.Time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw ChangeFeeds.NotStarted(_keyspace, (int)timeout.TotalMilliseconds);
        }
    }
}
