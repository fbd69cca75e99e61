namespace Grid.Client.Routes;

/// <summary>A client's access to the cluster, from outside or from within a silo. Keeps the routes of its router current.</summary>
internal interface IGridTransport : IClusterInfoSource, IDisposable
{
    ShardRouter Router { get; }
}
