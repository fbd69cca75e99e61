using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.DurableStreams;
using Grid.WorkQueues;

namespace Grid.Admin.Queues;

/// <summary>Identifies a work queue or a durable stream provider, each of which has its own keyspace.</summary>
/// <remarks>Only <see cref="Open"/> runs code of the libraries, so a cluster without queues does not pay for them.</remarks>
/// <param name="Kind"><see cref="Jobs"/> or <see cref="Stream"/>, as metrics and JSON show it.</param>
/// <param name="Name">The name that the application has given it.</param>
internal readonly record struct QueueName(string Kind, string Name)
{
    public const string Jobs = "jobs";
    public const string Stream = "stream";

    public string Keyspace => PrefixOf(Kind) + Name;

    /// <summary>Returns the queue that a keyspace belongs to, or null if there is none.</summary>
    public static QueueName? Of(string keyspace) => Of(keyspace, Jobs) ?? Of(keyspace, Stream);

    /// <summary>Returns the queues among some keyspaces.</summary>
    public static QueueName[] Among(IEnumerable<KeyspaceReport> keyspaces) =>
        [.. keyspaces.Select(static keyspace => Of(keyspace.Name)).OfType<QueueName>()];

    /// <summary>Returns a view of the queue. This method sends no request.</summary>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    public IInspectedQueue Open(IGrid grid) => Kind == Jobs ? InspectedWorkQueue.Open(grid, Name) : InspectedStreams.Open(grid, Name);

    private static string PrefixOf(string kind) => kind == Jobs ? WorkQueue.KeyspacePrefix : DurableStreamAdmin.KeyspacePrefix;

    private static QueueName? Of(string keyspace, string kind)
    {
        string prefix = PrefixOf(kind);
        bool hasName = keyspace.Length > prefix.Length && keyspace.StartsWith(prefix, StringComparison.Ordinal);
        return hasName ? new QueueName(kind, keyspace[prefix.Length..]) : null;
    }
}
