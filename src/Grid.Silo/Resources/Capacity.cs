using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Mutations;

namespace Grid.Silo.Resources;

/// <summary>A kind of resource that rejects work at its limit.</summary>
/// <param name="Name">The stable name in metrics and in the checks of <c>grid doctor</c>.</param>
/// <param name="Unit">The counted things, for messages.</param>
/// <param name="Remedy">A sentence that describes how to get more capacity.</param>
internal sealed record Resource(string Name, string Unit, string Remedy)
{
    public static Resource Descriptors { get; } =
        new("descriptors", "file descriptors", "Raise its limit (ulimit -n, LimitNOFILE), or close unused connections.");

    public static Resource RespConnections { get; } =
        new("resp_connections", "Redis connections", "Raise Grid:MaxRespConnections, or close unused connections.");

    public static Resource ClientConnections { get; } =
        new("client_connections", "connections for one client", "Raise Grid:ClientConnectionsMax, or close unused connections.");

    public static Resource Disk { get; } = new("disk", "bytes of disk space", "Enlarge the volume, or check what else uses it.");

    public static Resource Epochs { get; } = new("epochs", "epochs of a shard",
        "Each failover needs one. Move to a new cluster with 'grid backup' and 'grid restore --online', which starts with low versions.");

    public static Resource KeyspaceEntries { get; } =
        new("keyspace_entries", "entries", "Delete entries, or change the limit or the eviction policy with 'grid keyspace set'.");

    public static Resource KeyspaceBytes { get; } = new("keyspace_bytes", "bytes", KeyspaceEntries.Remedy);
}

/// <summary>The use of a resource. A limit of 0 means that there is none.</summary>
internal readonly record struct Capacity(Resource Resource, long Used, long Limit)
{
    public double Utilization => Limit > 0 ? (double)Used / Limit : 0;

    /// <summary>Whether the use is above the threshold of the warnings and alerts.</summary>
    public bool IsNearlyFull => Utilization > 0.8;

    public static Capacity OfEpochs(long epoch) => new(Resource.Epochs, epoch, EntryVersion.EpochMax);

    /// <summary>Returns nothing for a keyspace that evicts, because that is meant to be full.</summary>
    public static Capacity[] Of(LimitedKeyspace keyspace) => keyspace.Eviction != nameof(KeyspaceEviction.None) ? [] :
    [
        new(Resource.KeyspaceEntries, keyspace.Entries, keyspace.EntriesMax),
        new(Resource.KeyspaceBytes, keyspace.Bytes, keyspace.BytesMax),
    ];
}
