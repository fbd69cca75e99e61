using Aspire.Hosting.ApplicationModel;

namespace Grid.Aspire.Hosting;

/// <summary>The ports of a grid for Redis clients. A service references it in place of a Redis resource.</summary>
/// <remarks>It has no state of its own, so <c>WaitFor</c> waits for the grid.</remarks>
public sealed class GridRespResource : Resource, IResourceWithConnectionString, IResourceWithParent<GridResource>, IResourceWithoutLifetime
{
    private readonly EndpointReference _endpoint;

    internal GridRespResource(string name, GridResource grid, EndpointReference endpoint)
        : base(name)
    {
        Parent = grid;
        _endpoint = endpoint;
    }

    /// <summary>Gets the grid.</summary>
    public GridResource Parent { get; }

    /// <summary>Gets the host name at which clients reach the grid.</summary>
    public EndpointReferenceExpression Host => _endpoint.Property(EndpointProperty.Host);

    /// <summary>Gets the port at which clients reach the grid.</summary>
    public EndpointReferenceExpression Port => _endpoint.Property(EndpointProperty.Port);

    /// <summary>Gets the URI for the clients of other languages: <c>redis://HOST:PORT</c>.</summary>
    public ReferenceExpression UriExpression => ReferenceExpression.Create($"redis://{Host}:{Port}");

    /// <summary>Gets the connection string for StackExchange.Redis: <c>HOST:PORT</c>. The address works while any silo serves.</summary>
    public ReferenceExpression ConnectionStringExpression =>
        ReferenceExpression.Create($"{_endpoint.Property(EndpointProperty.HostAndPort)}");

    IEnumerable<KeyValuePair<string, ReferenceExpression>> IResourceWithConnectionString.GetConnectionProperties() =>
    [
        new("Host", ReferenceExpression.Create($"{Host}")),
        new("Port", ReferenceExpression.Create($"{Port}")),
        new("Uri", UriExpression),
    ];
}
