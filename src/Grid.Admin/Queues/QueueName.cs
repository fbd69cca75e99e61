using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.WorkQueues;

namespace Grid.Admin.Queues;

/// <summary>Identifies a work queue or a durable stream provider, each of which has its own keyspace.</summary>
/// <remarks>Only <see cref="Open"/> loads the library of a kind, so a cluster without queues does not pay for it.</remarks>
/// <param name="Kind"><see cref="Jobs"/> or <see cref="Stream"/>, as metrics and JSON show it.</param>
/// <param name="Name">The name that the application has given it.</param>
internal readonly record struct QueueName(string Kind, string Name)
{
    public const string Jobs = "jobs";
    public const string Stream = "stream";

    public string Keyspace => WorkQueue.KeyspacePrefix + Name;

    /// <summary>Returns the queue that a keyspace belongs to, or null if there is none.</summary>
    public static QueueName? Of(string keyspace) =>
        keyspace.StartsWith(WorkQueue.KeyspacePrefix, StringComparison.Ordinal) ? new(Jobs, keyspace[WorkQueue.KeyspacePrefix.Length..]) : null;

    /// <summary>Returns the queues among some keyspaces.</summary>
    public static QueueName[] Among(IEnumerable<KeyspaceReport> keyspaces) =>
        [.. keyspaces.Select(static keyspace => Of(keyspace.Name)).OfType<QueueName>()];

    /// <summary>Returns a view of the queue. This method sends no request.</summary>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    public IInspectedQueue Open(IGrid grid) => InspectedWorkQueue.Open(grid, Name);
}
