namespace Grid.Client.Topics;

/// <summary>Publishes and subscribes to channels, on bytes. Messages are delivered at most once, in the order of each publisher's calls.</summary>
/// <remarks>Thread-safe. The bus keeps the arrays that it is given and shares them with subscribers, so they must not be changed.</remarks>
internal interface ITopicBus : IDisposable
{
    /// <summary>Publishes a message. Its order is fixed when the method returns, so a caller need not await one call before the next.</summary>
    /// <param name="channel">The channel.</param>
    /// <param name="payload">The message.</param>
    /// <param name="countsPatterns">Whether the result includes subscriptions to patterns.</param>
    /// <returns>The number of matching subscriptions in the cluster.</returns>
    /// <exception cref="ArgumentException">The channel or the payload is over its limit.</exception>
    ValueTask<int> PublishAsync(byte[] channel, byte[] payload, bool countsPatterns = true);

    /// <summary>
    /// Adds a subscription, unless the subscriber already has it. Messages can arrive before the task completes. Once it has, the
    /// subscriber receives the messages that are published on any silo.
    /// </summary>
    /// <exception cref="ArgumentException">The name is over its limit.</exception>
    /// <exception cref="GridException">The subscription was rejected.</exception>
    Task SubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber);

    /// <summary>Removes a subscription if it exists. A delivery that is in progress can still arrive. The task never fails.</summary>
    Task UnsubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber);
}

/// <summary>Receives messages. The methods are called concurrently on the publishers' threads, and must neither block nor throw.</summary>
internal interface ITopicSubscriber
{
    /// <summary>Receives a message once for each of the subscriber's filters that matches.</summary>
    void OnMessage(TopicFilter filter, byte[] channel, byte[] payload);

    /// <summary>Reports that messages may have been lost on the way. The subscription continues.</summary>
    void OnGap();

    /// <summary>Reports that the bus has ended the subscription.</summary>
    void OnClosed(Exception reason);
}

/// <summary>A channel name, or a glob pattern over channel names.</summary>
/// <param name="Name">The name or pattern.</param>
/// <param name="IsPattern">Whether it is a pattern.</param>
/// <param name="IsSharded">Whether it is a channel of SSUBSCRIBE. Those have their own names, and exist only inside silos.</param>
internal readonly record struct TopicFilter(byte[] Name, bool IsPattern = false, bool IsSharded = false)
{
    public bool Equals(TopicFilter other) =>
        IsPattern == other.IsPattern && IsSharded == other.IsSharded && Name.AsSpan().SequenceEqual(other.Name);

    public override int GetHashCode()
    {
        HashCode hash = default;
        hash.AddBytes(Name);
        return hash.ToHashCode();
    }
}
