using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>Receives the changes of one keyspace from a <see cref="ShardFeed"/>, which polls for it once at a time.</summary>
internal interface IShardSubscriber : IShardPoll
{
    /// <summary>Whether to include the subscriber in the next poll. The feed reads this under its lock.</summary>
    bool WantsMore { get; }

    /// <summary>The time until the subscriber needs a response even if nothing has changed, or <see cref="long.MaxValue"/>.</summary>
    long ResponseDueInMs { get; }

    /// <summary>Called before each poll. Returns true if the subscriber has left the feed, for example for another shard.</summary>
    bool TryLeave(KeyspaceRouting routing, int shardCount);

    /// <summary>Called after each failed poll.</summary>
    void ReportSilence(long receivedAtMs, long nowMs);

    /// <summary>Called when the feed has removed the subscriber because it cannot continue.</summary>
    void Fail(Exception reason);
}
