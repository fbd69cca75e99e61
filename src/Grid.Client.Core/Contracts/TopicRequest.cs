namespace Grid.Client.Contracts;

/// <summary>The kind of a <see cref="TopicRequest"/>.</summary>
internal enum TopicRequestKind
{
    Publish = 0,
    Subscribe = 1,
    SubscribePattern = 2,
    Unsubscribe = 3,
}

/// <summary>A request in a topic session.</summary>
/// <param name="Kind">The operation.</param>
/// <param name="Subscription">The ID that the client chose for the subscription; 0 for a publish.</param>
/// <param name="Name">The channel or pattern.</param>
/// <param name="Payload">The message to publish, or empty.</param>
/// <param name="OmitsPatterns">Whether the result of a publish leaves out the subscriptions to patterns.</param>
internal readonly record struct TopicRequest(
    TopicRequestKind Kind,
    long Subscription,
    byte[] Name,
    byte[] Payload,
    bool OmitsPatterns = false);

/// <summary>The number of subscribers that a message was sent to, or the reason why a request was rejected.</summary>
internal readonly record struct TopicResult(int Receivers, GridException? Error = null);

/// <summary>An event for one subscription of a session: a message, the error that ended it, or with neither, a gap.</summary>
internal readonly record struct TopicDelivery(
    long Subscription,
    byte[]? Channel = null,
    byte[]? Payload = null,
    GridException? Error = null);
