using Grid.Client.Topics;

namespace Grid.Resp.Hosting;

/// <summary>A topic bus that also knows the subscriptions on all silos.</summary>
internal interface IClusterTopics : ITopicBus
{
    /// <summary>Returns the channels that have a subscriber in the cluster and match a glob pattern, or all of them.</summary>
    Task<byte[][]> GetChannelsAsync(byte[]? pattern);

    /// <summary>Returns the number of subscriptions to a channel in the cluster, without those to patterns.</summary>
    Task<int> CountSubscribersAsync(byte[] channel);

    /// <summary>Returns the number of distinct patterns that have a subscriber in the cluster.</summary>
    Task<int> CountPatternsAsync();

    /// <summary>Returns the number of subscriptions that match a channel. Right after the first use of topics, it can miss other silos.</summary>
    int CountKnownReceivers(byte[] channel);
}
