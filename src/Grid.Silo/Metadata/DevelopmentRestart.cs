using System.Net;
using Grid.Node.Files;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>Decides whether an application's silo with <c>UseLocalhostClustering()</c> can resume from its data directory.</summary>
/// <remarks>
/// Such a cluster keeps its metadata in the memory of its first silo, so every restart of that silo loses the metadata. A file in the
/// silo's folder states that no other silo has ever joined, whose copies could be newer.
/// </remarks>
internal sealed class DevelopmentRestart(
    IServiceProvider services,
    IOptions<GridOptions> grid,
    IOptions<EndpointOptions> endpoints,
    IOptions<DevelopmentClusterMembershipOptions> development,
    SiloMembership membership,
    ILogger<DevelopmentRestart> logger) : SiloLoop
{
    /// <summary>Whether the copies on this silo's disk are the only ones.</summary>
    public bool MayResume => Applies && IsFirstSilo && File.Exists(AloneFile);

    /// <summary>The warning for a silo that cannot be the only one of its cluster, or null.</summary>
    public string? Warning => Applies && (!IsFirstSilo || grid.Value.BootstrapSilos > 1)
        ? "With UseLocalhostClustering() and several silos, the data in Grid:DataDirectory needs an operator after the first silo " +
            "restarts, because the cluster's metadata is in that silo's memory. Remove UseLocalhostClustering(), and list the silos in " +
            "ConnectionStrings:grid."
        : null;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Precedes the bootstrap, which marks the folder.</summary>
    protected override int Stage => ServiceLifecycleStage.RuntimeServices;

    private string AloneFile => grid.Value.FolderOf(Own, "alone")!;

    private IPEndPoint Own => new(endpoints.Value.AdvertisedIPAddress, endpoints.Value.SiloPort);

    private bool IsFirstSilo => Own.Equals(development.Value.PrimarySiloEndpoint);

    private bool Applies => grid.Value.UsesDataDirectory
        && development.Value.PrimarySiloEndpoint is not null
        && services.GetKeyedService<IGrainStorage>(grid.Value.RecordStorage) is DevelopmentGrainStorage;

    protected override Task PrepareAsync(CancellationToken cancellation)
    {
        if (!Applies || !IsFirstSilo || new ClusterMark(grid.Value, SiloAddress.New(Own, 0)).Founding.Length > 0)
            return Task.CompletedTask;
        PrivateFiles.CreateDirectory(Path.GetDirectoryName(AloneFile)!);
        PrivateFiles.Open(AloneFile, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None).Dispose();
        return Task.CompletedTask;
    }

    /// <summary>Also runs with another clustering provider, because the application may return to this one.</summary>
    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (!grid.Value.UsesDataDirectory || !File.Exists(AloneFile))
            return;
        if (await membership.Updates.AnyAsync(_ => membership.Current.Alive.Any(silo => silo != membership.Local), stopping))
            File.Delete(AloneFile);
    }
}
