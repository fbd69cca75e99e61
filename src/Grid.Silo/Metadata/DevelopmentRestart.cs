using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>Decides whether an application's silo with <c>UseLocalhostClustering()</c> can resume from its data directory.</summary>
/// <remarks>Such a cluster keeps its metadata in the memory of its first silo, so every restart of that silo loses the metadata.</remarks>
internal sealed class DevelopmentRestart(
    IServiceProvider services,
    IOptions<GridOptions> grid,
    IOptions<EndpointOptions> endpoints,
    IOptions<DevelopmentClusterMembershipOptions> development)
{
    /// <summary>Whether the copies on this silo's disk are the only ones.</summary>
    public bool MayResume => Applies && IsFirstSilo && new SiloHistory(grid.Value, Own).Read() == PeerHistory.AlwaysAlone;

    /// <summary>The warning for a silo that cannot be the only one of its cluster, or null.</summary>
    public string? Warning => Applies && (!IsFirstSilo || grid.Value.BootstrapSilos > 1)
        ? "With UseLocalhostClustering() and several silos, the data in Grid:DataDirectory needs an operator after the first silo " +
            "restarts, because the cluster's metadata is in that silo's memory. Remove UseLocalhostClustering(), and list the silos in " +
            "ConnectionStrings:grid."
        : null;

    private IPEndPoint Own => new(endpoints.Value.AdvertisedIPAddress, endpoints.Value.SiloPort);

    private bool IsFirstSilo => Own.Equals(development.Value.PrimarySiloEndpoint);

    private bool Applies => grid.Value.UsesDataDirectory
        && development.Value.PrimarySiloEndpoint is not null
        && services.GetKeyedService<IGrainStorage>(grid.Value.RecordStorage) is DevelopmentGrainStorage;
}
