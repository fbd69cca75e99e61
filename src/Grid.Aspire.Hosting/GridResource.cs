using Aspire.Hosting.ApplicationModel;

namespace Grid.Aspire.Hosting;

/// <summary>
/// A grid in an Aspire application model. The resource runs the first silo and provides the connection string for all silos. In a
/// published application, it is only the connection string, and each silo is a container.
/// </summary>
/// <remarks>
/// The resource is healthy while at least one silo is ready. Orleans' Aspire integration accepts it in calls such as
/// <c>WithClustering(grid)</c> and <c>WithGrainStorage("Default", grid)</c>, and derives the provider name <c>Grid</c> from the name of
/// this type.
/// </remarks>
public sealed class GridResource : ExecutableResource, IResourceWithConnectionString
{
    internal const string GatewayEndpoint = "gateway";
    internal const string SiloEndpoint = "silo";
    internal const string HttpEndpoint = "http";
    internal const string RespEndpoint = "resp";
    internal const string RemindersVariable = "GRID__Silo__Reminders";

    internal GridResource(string name, string command, string workingDirectory, IReadOnlyList<SiloPorts> silos)
        : base(name, command, workingDirectory) => Silos = silos;

    /// <summary>
    /// Gets the connection string for both <c>AddGridClient()</c> and <c>AddGrid()</c>:
    /// <c>gateways=HOST:PORT,...;silos=HOST:PORT,...;cluster=NAME;service=grid</c>.
    /// </summary>
    public ReferenceExpression ConnectionStringExpression
    {
        get
        {
            ReferenceExpression gateways = AddressesOf(GatewayEndpoint, Silos.Select(static silo => silo.Gateway));
            ReferenceExpression silos = AddressesOf(SiloEndpoint, Silos.Select(static silo => silo.Silo));
            return ReferenceExpression.Create($"gateways={gateways};silos={silos};cluster={Name};service=grid");
        }
    }

    /// <summary>The silos of a published application. It is empty when the app host runs them.</summary>
    internal List<ContainerResource> Containers { get; } = [];

    internal IReadOnlyList<SiloPorts> Silos { get; }

    /// <summary>The silo-to-silo endpoints, separated by commas.</summary>
    internal string SiloList => string.Join(',', Silos.Select(static silo => silo.Silo));

    /// <summary>Returns the addresses of an endpoint of the containers, or the local ones if there are no containers.</summary>
    internal ReferenceExpression AddressesOf(string endpointName, IEnumerable<string> local) =>
        Containers.Count > 0 ? PublishedSilos.AddressesOf(this, endpointName) : ReferenceExpression.Create($"{string.Join(',', local)}");

    /// <summary>
    /// Applies the grid's variables to another silo. It runs before the silo's own callbacks, which override values such as the telemetry
    /// name.
    /// </summary>
    internal async Task CopyEnvironmentAsync(EnvironmentCallbackContext context)
    {
        foreach (EnvironmentCallbackAnnotation setting in Annotations.OfType<EnvironmentCallbackAnnotation>().ToArray())
            await setting.Callback(context).ConfigureAwait(false);
    }
}

/// <summary>A silo of a grid other than the first.</summary>
public sealed class GridSiloResource : ExecutableResource, IResourceWithParent<GridResource>
{
    internal GridSiloResource(string name, GridResource grid)
        : base(name, grid.Command, grid.WorkingDirectory) => Parent = grid;

    /// <summary>Gets the grid that the silo belongs to.</summary>
    public GridResource Parent { get; }
}

/// <summary>
/// The local ports of a silo, for clients and for other silos. They are not proxied, because a silo's address is its identity.
/// </summary>
internal readonly record struct SiloPorts(int GatewayPort, int SiloPort)
{
    private const string Host = "127.0.0.1";

    public string Gateway => $"{Host}:{GatewayPort}";

    public string Silo => $"{Host}:{SiloPort}";
}
