namespace Grid.Client.Contracts;

/// <summary>
/// An external client's session for topics. The grain key is a random session ID. A session exists only in memory, so the client opens
/// a new one after any failure.
/// </summary>
[Alias("Grid.ITopicGrain")]
internal interface ITopicGrain : IGrainWithGuidKey
{
    /// <summary>Opens the session. It ends by itself if the client makes no call for half a minute.</summary>
    [Alias("Open")]
    Task OpenAsync();

    /// <summary>Executes requests in order.</summary>
    /// <returns>One result for each request, or null if the session is not open, in which case nothing was executed.</returns>
    [Alias("Execute")]
    Task<TopicResult[]?> ExecuteAsync([Immutable] TopicRequest[] requests);

    /// <summary>Waits up to a second for deliveries.</summary>
    /// <returns>The deliveries, or null if the session is not open.</returns>
    [Alias("Poll")]
    Task<TopicDelivery[]?> PollAsync();

    /// <summary>Ends the session and its subscriptions.</summary>
    [Alias("Close")]
    Task CloseAsync();
}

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
[GenerateSerializer, Immutable, Alias("Grid.TopicRequest")]
internal readonly record struct TopicRequest(
    [property: Id(0)] TopicRequestKind Kind,
    [property: Id(1)] long Subscription,
    [property: Id(2)] byte[] Name,
    [property: Id(3)] byte[] Payload,
    [property: Id(4)] bool OmitsPatterns = false);

/// <summary>The number of subscribers that a message was sent to, or the reason why a request was rejected.</summary>
[GenerateSerializer, Immutable, Alias("Grid.TopicResult")]
internal readonly record struct TopicResult([property: Id(0)] int Receivers, [property: Id(1)] GridException? Error = null);

/// <summary>An event for one subscription of a session: a message, the error that ended it, or with neither, a gap.</summary>
[GenerateSerializer, Immutable, Alias("Grid.TopicDelivery")]
internal readonly record struct TopicDelivery(
    [property: Id(0)] long Subscription,
    [property: Id(1)] byte[]? Channel = null,
    [property: Id(2)] byte[]? Payload = null,
    [property: Id(3)] GridException? Error = null);
