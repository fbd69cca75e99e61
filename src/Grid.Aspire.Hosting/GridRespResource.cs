using Aspire.Hosting.ApplicationModel;

namespace Grid.Aspire.Hosting;

/// <summary>The ports of a grid for Redis clients. A service references it in place of a Redis resource.</summary>
public sealed class GridRespResource : Resource, IResourceWithConnectionString, IResourceWithParent<GridResource>
{
    private readonly int _port;

    internal GridRespResource(string name, GridResource grid, int port)
        : base(name) => (Parent, _port) = (grid, port);

    /// <summary>Gets the grid.</summary>
    public GridResource Parent { get; }

    /// <summary>Gets the connection string for StackExchange.Redis, which lists every silo: <c>HOST:PORT,HOST:PORT,...</c>.</summary>
    public ReferenceExpression ConnectionStringExpression => Parent.AddressesOf(
        GridResource.RespEndpoint, Enumerable.Range(_port, Parent.Silos.Count).Select(static port => $"127.0.0.1:{port}"));
}
