using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>One operation in the long poll of a <see cref="ShardFeed"/>.</summary>
internal interface IShardPoll
{
    string Keyspace { get; }

    /// <summary>Returns the operation for the poll that is about to be sent.</summary>
    /// <param name="isUrgent">Whether the response of any subscriber is due.</param>
    Operation BeginPoll(bool isUrgent);

    /// <summary>Handles the successful result of the latest poll.</summary>
    void EndPoll(in OperationResult result);
}
