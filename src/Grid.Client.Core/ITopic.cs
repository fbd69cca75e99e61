namespace Grid.Client;

/// <summary>A named publish/subscribe channel. Topics are the same channels that Redis clients use on the RESP port.</summary>
/// <remarks>
/// Thread-safe. Messages are not stored: each is delivered at most once, to the subscriptions that exist when it is published. A
/// subscription receives the messages of one publisher in the order of the publisher's calls.
/// </remarks>
/// <typeparam name="T">The message type, encoded like the values of a typed keyspace.</typeparam>
public interface ITopic<T>
{
    /// <summary>The name of the topic.</summary>
    string Name { get; }

    /// <summary>Publishes a message. Calls keep their order even if they are not awaited one by one.</summary>
    /// <param name="message">The message, at most 32 MiB when serialized.</param>
    /// <param name="cancellationToken">A token to cancel the wait. The message may still be delivered.</param>
    /// <returns>The number of subscriptions in the cluster that the message was sent to.</returns>
    /// <exception cref="GridIndeterminateException">The silo did not reply in time, and the message may have been published.</exception>
    /// <exception cref="GridUnavailableException">No silo was available before the timeout. The message was not published.</exception>
    /// <exception cref="GridAccessDeniedException">The user lacks the write permission on the topic.</exception>
    ValueTask<int> PublishAsync(T message, CancellationToken cancellationToken = default);

    /// <summary>Subscribes to the topic. The subscription receives the messages that are published after this call completes.</summary>
    /// <param name="cancellationToken">A token to cancel the call. It has no effect on the returned subscription.</param>
    /// <exception cref="GridUnavailableException">No silo was available before the timeout.</exception>
    /// <exception cref="GridAccessDeniedException">The user lacks the read permission on the topic.</exception>
    ValueTask<ITopicSubscription<T>> SubscribeAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Subscribes to all topics that match <see cref="Name"/> as a glob pattern, with <c>*</c>, <c>?</c>, <c>[a-z]</c> and <c>\</c>.
    /// </summary>
    /// <inheritdoc cref="SubscribeAsync"/>
    ValueTask<ITopicSubscription<T>> SubscribePatternAsync(CancellationToken cancellationToken = default);
}

/// <summary>A subscription to a topic. Enumerate it to receive the messages, and dispose of it to unsubscribe and end the enumeration.</summary>
/// <remarks>
/// Concurrent enumerations divide the messages between them. The subscription survives the loss of a silo. The enumeration throws if the
/// user loses the permission to read the topic, or if the grid is disposed.
/// </remarks>
/// <typeparam name="T">The message type.</typeparam>
public interface ITopicSubscription<T> : IAsyncEnumerable<TopicMessage<T>>, IAsyncDisposable;

/// <summary>Options for the calls made through an <see cref="ITopic{T}"/>.</summary>
public sealed record TopicOptions
{
    /// <summary>The serializer for messages, or null for the client's.</summary>
    public IGridSerializer? Serializer { get; init; }

    /// <summary>
    /// The maximum size of the unread messages of one subscription, in bytes. Further messages are dropped and reported as a gap. An empty
    /// buffer accepts a message of any size. The default is 32 MiB.
    /// </summary>
    public int MaxBufferedBytes { get; init; } = 32 << 20;
}
