namespace Grid.Client.Topics;

/// <summary>A topic bus that also knows the subscriptions on all silos.</summary>
internal interface IClusterTopics : ITopicBus
{
    /// <summary>Publishes a message to a shard channel or an ordinary one, and returns the number of matching subscriptions.</summary>
    ValueTask<int> PublishToAsync(byte[] channel, byte[] payload, bool isSharded);

    /// <summary>Returns the channels that have a subscriber in the cluster and match a glob pattern, or all of them.</summary>
    Task<byte[][]> GetChannelsAsync(byte[]? pattern, bool isSharded = false);

    /// <summary>Returns the number of subscriptions to a channel in the cluster, without those to patterns.</summary>
    Task<int> CountSubscribersAsync(byte[] channel, bool isSharded = false);

    /// <summary>Returns the number of distinct patterns that have a subscriber in the cluster.</summary>
    Task<int> CountPatternsAsync();

    /// <summary>Returns the channels and patterns that have a subscriber on this silo.</summary>
    TopicFilter[] GetLocalFilters();

    /// <summary>Returns the number of subscriptions to a channel or pattern on this silo.</summary>
    int CountLocalSubscribers(TopicFilter filter);

    /// <summary>Returns the number of subscriptions that match a channel. Right after the first use of topics, it can miss other silos.</summary>
    int CountKnownReceivers(byte[] channel, bool isSharded);
}
