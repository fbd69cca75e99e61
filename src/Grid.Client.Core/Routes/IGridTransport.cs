using Grid.Transport;

namespace Grid.Client.Routes;

/// <summary>A client's access to the cluster, from outside or from within a silo. Keeps the routes of its router current.</summary>
internal interface IGridTransport : IClusterInfoSource, IDisposable
{
    ShardRouter Router { get; }

    /// <summary>The queue on which the router executes local batches, and which the client should share. Null if there are none.</summary>
    IWorkQueue? Work => null;
}
