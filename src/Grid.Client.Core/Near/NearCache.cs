using System.Collections.Concurrent;
using Grid.Client.Feeds;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Grid.Client.Telemetry;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>The shards and the routing with which keys were assigned to subscriptions.</summary>
internal readonly record struct NearLayout(ShardPipeline[] Shards, long RoutingVersion);

/// <summary>Serves the local reads of an external client, and subscribes to the changes of the shards that they use. Thread-safe.</summary>
/// <remarks>The <see cref="LeasedCache"/> of any client shares its store and its clock.</remarks>
internal sealed class NearCache
{
    /// <summary>Reads with a lower staleness bypass the cache, because their proofs would need constant polling.</summary>
    public const int MinStalenessMs = 100;

    public const int MaxKeyspaces = 256;

    /// <summary>How long a keyspace gets no new subscription after a primary has declined one.</summary>
    public const int DeclinedPauseMs = 60_000;

    /// <summary>The pause after each response, which limits the polls of a shard that is written constantly.</summary>
    private const int PollPauseMs = 20;

    /// <summary>How long reads of further keyspaces skip the lock after the cache was found to have the maximum.</summary>
    private const int FullPauseMs = 1000;

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<string, CachedKeyspace> _keyspaces = new(StringComparer.Ordinal);
    private readonly OperationDispatcher _dispatcher;

    /// <summary>Separate from the feeds of watches, whose changes must not wait for a proof or a pause.</summary>
    private readonly ChangeFeeds _feeds;
    private readonly NearCacheMeter _meter;
    private volatile int _keyspaceCount;
    private long _fullUntilMs;

    public NearCache(OperationDispatcher dispatcher)
    {
        (_dispatcher, _feeds, _meter) = (dispatcher, new ChangeFeeds(dispatcher, PollPauseMs), dispatcher.Meter.NearCache);
        Clock = new NearClock(dispatcher.Clock);
        Store = new NearStore(dispatcher.Options.MaxNearCacheBytes, Random.Shared.NextInt64());
        _meter.Observe(() => Store.Usage);
    }

    public NearStore Store { get; }

    public NearClock Clock { get; }

    /// <summary>Returns the entry that answers a get or peek, or null. It does not count the read.</summary>
    public NearEntry? Find(in NearName keyspace, ReadOnlySpan<byte> key, OperationKind kind, int stalenessMs) =>
        stalenessMs < MinStalenessMs ? null : Store.Find(keyspace, key, kind, stalenessMs, Clock.NowMs);

    public void CountHit() => _meter.Count(NearOutcome.Hit);

    /// <summary>Handles a read that the caller is about to send to the primary.</summary>
    /// <returns>The placeholder for its result, or null.</returns>
    public NearEntry? BeginFill(in NearName keyspace, ReadOnlySpan<byte> key, OperationKind kind, int stalenessMs)
    {
        long nowMs = Clock.NowMs;
        if (stalenessMs < MinStalenessMs || SubscriptionOf(keyspace, key, stalenessMs, nowMs) is not { } subscription)
        {
            _meter.Count(NearOutcome.Bypassed);
            return null;
        }

        NearShard shard = subscription.Shard;
        _meter.Count(shard.IsFresh(stalenessMs, nowMs) ? NearOutcome.Miss : NearOutcome.Stale);
        shard.NoteRead(stalenessMs, nowMs);
        subscription.RenewIfDue(nowMs);
        return Store.BeginFill(shard, key, kind, nowMs);
    }

    /// <summary>Makes later reads of a key follow a write of this client. Call this after the write has been started (invariant N5).</summary>
    public void OnWritten(in NearName keyspace, ReadOnlySpan<byte> key)
    {
        if (IsCached(keyspace.Name))
            Store.Invalidate(keyspace, key);
    }

    /// <summary>The same for the keys of a command.</summary>
    public void OnWritten(ReadOnlySpan<CallKey> keys)
    {
        foreach (CallKey key in keys)
        {
            if (key.IsWritten && IsCached(key.Keyspace))
                Store.Invalidate(Store.NameOf(key.Keyspace), key.Key);
        }
    }

    /// <summary>The same for all keys of a keyspace.</summary>
    public void OnCleared(string keyspace)
    {
        foreach (NearSubscription subscription in _keyspaces.GetValueOrDefault(keyspace)?.Subscriptions ?? [])
            Store.Flush(subscription.Shard);
    }

    /// <summary>Ends a subscription and removes its entries.</summary>
    /// <param name="subscription">The subscription.</param>
    /// <param name="pauses">Whether a new one would probably be declined too.</param>
    public void End(NearSubscription subscription, bool pauses)
    {
        long nowMs = Clock.NowMs;
        Store.Close(subscription.Shard);
        subscription.Feed.Remove(subscription);
        lock (_lock)
        {
            if (_keyspaces.GetValueOrDefault(subscription.Keyspace) is not { } cached || !cached.TryRemove(subscription))
                return;
            if (pauses)
                cached.PausedUntilMs = nowMs + DeclinedPauseMs;
            RemoveIfUnused(subscription.Keyspace, cached, nowMs);
        }
    }

    /// <summary>Ends all subscriptions when the client is disposed.</summary>
    public void Close()
    {
        lock (_lock)
        {
            foreach (CachedKeyspace cached in _keyspaces.Values)
                EndAll(cached);
        }
    }

    private bool IsCached(string keyspace) => _keyspaceCount != 0 && _keyspaces.ContainsKey(keyspace);

    private NearSubscription? SubscriptionOf(in NearName keyspace, ReadOnlySpan<byte> key, int stalenessMs, long nowMs)
    {
        if (_dispatcher.Cluster.Shards?.Pipelines is not { } shards)
            return null;
        KeyspaceRouting routing = _dispatcher.Routing;
        (NearLayout layout, int number) = (new(shards, routing.Version), routing.ShardOf(keyspace.Name, key, shards.Length));
        if (_keyspaces.TryGetValue(keyspace.Name, out CachedKeyspace? known) && known.Layout == layout
            && known[number] is var existing && (existing is not null || nowMs < known.PausedUntilMs))
        {
            return existing;
        }

        if (known is null && _keyspaceCount == MaxKeyspaces && nowMs < Volatile.Read(ref _fullUntilMs))
            return null;
        lock (_lock)
        {
            if (number >= shards.Length || _dispatcher.IsClosed || Open(keyspace.Name, layout, nowMs) is not { } cached)
                return null;
            if (cached[number] is { } concurrent)
                return concurrent;
            NearSubscription subscription = new(this, new NearShard(keyspace, number), _feeds.Of(shards, number), layout);
            subscription.Shard.NoteRead(stalenessMs, nowMs);
            subscription.Feed.Add(subscription);
            cached.Add(subscription);
            return subscription;
        }
    }

    /// <summary>Returns a keyspace's subscriptions under a layout, or null if there are too many keyspaces. Hold the lock.</summary>
    private CachedKeyspace? Open(string name, NearLayout layout, long nowMs)
    {
        if (_keyspaces.TryGetValue(name, out CachedKeyspace? cached) && cached.Layout == layout)
            return cached;
        if (cached is not null)
            EndAll(cached);
        foreach ((string other, CachedKeyspace candidate) in _keyspaces)
            RemoveIfUnused(other, candidate, nowMs);
        if (!_keyspaces.ContainsKey(name))
        {
            if (_keyspaceCount == MaxKeyspaces)
            {
                Volatile.Write(ref _fullUntilMs, nowMs + FullPauseMs);
                return null;
            }

            _keyspaceCount++;
        }

        return _keyspaces[name] = new CachedKeyspace(layout);
    }

    private void EndAll(CachedKeyspace cached)
    {
        foreach (NearSubscription subscription in cached.Subscriptions)
            End(subscription, pauses: false);
    }

    private void RemoveIfUnused(string name, CachedKeyspace cached, long nowMs)
    {
        if (cached.Count == 0 && nowMs >= cached.PausedUntilMs && _keyspaces.TryRemove(name, out _))
            _keyspaceCount--;
    }

    /// <summary>The subscriptions of one keyspace, by shard. They change under the cache's lock.</summary>
    private sealed class CachedKeyspace(NearLayout layout)
    {
        private readonly NearSubscription?[] _byShard = new NearSubscription?[layout.Shards.Length];

        public NearLayout Layout { get; } = layout;

        public int Count { get; private set; }

        public long PausedUntilMs { get; set; } = long.MinValue;

        public IEnumerable<NearSubscription> Subscriptions => _byShard.OfType<NearSubscription>();

        public NearSubscription? this[int shard] => shard < _byShard.Length ? _byShard[shard] : null;

        public void Add(NearSubscription subscription) => (_byShard[subscription.Shard.Number], Count) = (subscription, Count + 1);

        public bool TryRemove(NearSubscription subscription)
        {
            if (this[subscription.Shard.Number] != subscription)
                return false;
            (_byShard[subscription.Shard.Number], Count) = (null, Count - 1);
            return true;
        }
    }
}
