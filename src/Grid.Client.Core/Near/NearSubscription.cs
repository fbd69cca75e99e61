using Grid.Client.Feeds;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>Connects a <see cref="NearShard"/> to the feed of its shard. Thread-safe.</summary>
/// <param name="cache">The cache.</param>
/// <param name="shard">The shard's state in the cache.</param>
/// <param name="feed">The feed.</param>
/// <param name="layout">The layout that assigned keys to the shard. Its proofs say nothing under another one.</param>
internal sealed class NearSubscription(NearCache cache, NearShard shard, ShardFeed feed, NearLayout layout) : IShardSubscriber
{
    private long _sentAtMs;
    private int _isRenewing = 1;

    public NearShard Shard => shard;

    public ShardFeed Feed => feed;

    public string Keyspace => shard.Keyspace.Name;

    public bool WantsMore => true;

    public long ResponseDueInMs => shard.ProofDueInMs(cache.Clock.NowMs);

    /// <summary>Interrupts a long poll that was planned before reads needed a newer proof.</summary>
    public void RenewIfDue(long nowMs)
    {
        if (shard.ProofDueInMs(nowMs) <= 0 && Interlocked.Exchange(ref _isRenewing, 1) == 0)
            feed.SignalActivity();
    }

    public bool TryLeave(KeyspaceRouting routing, int shardCount)
    {
        if (routing.Version == layout.RoutingVersion && shardCount == layout.Shards.Length && !shard.IsUnused(cache.Clock.NowMs))
            return false;
        cache.End(this, pauses: false);
        return true;
    }

    public Operation BeginPoll(bool isUrgent)
    {
        _sentAtMs = cache.Clock.NowMs;
        Volatile.Write(ref _isRenewing, isUrgent ? 1 : 0);
        return shard.CreatePoll(isUrgent);
    }

    public void EndPoll(in OperationResult result)
    {
        if (!cache.Store.Apply(shard, result, _sentAtMs))
            cache.End(this, pauses: true);
    }

    /// <summary>Does nothing, because the proof ages by itself.</summary>
    public void ReportSilence(long receivedAtMs, long nowMs)
    {
    }

    public void Fail(Exception reason) => cache.End(this, pauses: reason is not GridUnavailableException);
}
