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
