using Grid.Client.Contracts;

namespace Grid.Client.Topics;

/// <summary>An external client's session for topics. It exists only in a silo's memory, so any failure needs a new one.</summary>
internal interface IRemoteTopicSession
{
    /// <summary>Opens the session. It ends by itself if the client makes no call for half a minute.</summary>
    Task OpenAsync();

    /// <summary>Executes requests in order.</summary>
    /// <returns>One result for each request, or null if the session is not open, in which case nothing was executed.</returns>
    Task<TopicResult[]?> ExecuteAsync(TopicRequest[] requests);

    /// <summary>Waits up to a second for deliveries. Returns null if the session is not open.</summary>
    Task<TopicDelivery[]?> PollAsync();

    /// <summary>Ends the session and its subscriptions.</summary>
    Task CloseAsync();
}
