using System.Net;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Fails the startup of an application whose settings point away from the data that it has stored.</summary>
/// <remarks><see cref="ClusterBootstrap"/> checks them against the metadata, and before it creates a cluster.</remarks>
internal sealed class HiddenDataCheck(
    IServiceProvider services,
    SiloSetup setup,
    HostSettings settings,
    IOptions<GridOptions> grid,
    IOptions<ClusterOptions> cluster,
    ILocalSiloDetails silo) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>After the storage providers have started, and before the silo reads its metadata.</summary>
    private const int Stage = ServiceLifecycleStage.ApplicationServices + 1;

    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe(nameof(HiddenDataCheck), ServiceLifecycleStage.First, CheckFolderAsync);
        lifecycle.Subscribe(nameof(HiddenDataCheck), Stage, CheckShardCountAsync);
        lifecycle.Subscribe(nameof(HiddenDataCheck), Stage, CheckStorageAsync);
    }

    /// <summary>Only the data directory knows the count if the metadata was in memory.</summary>
    private Task CheckShardCountAsync(CancellationToken cancellation)
    {
        int stored = new ClusterMark(grid.Value, silo.SiloAddress).ShardCount;
        return stored == 0 || stored == grid.Value.ShardCount
            ? Task.CompletedTask
            : throw new OrleansConfigurationException(
                $"Grid:ShardCount is {grid.Value.ShardCount}, but this cluster was created with {stored} shards, and the count cannot be " +
                $"changed. Set it to {stored}. To start without the data, move {grid.Value.FolderOf(silo.SiloAddress.Endpoint, "")} away.");
    }

    /// <summary>An external store keeps the metadata, so a silo with a new folder would otherwise join without its copies.</summary>
    private Task CheckFolderAsync(CancellationToken cancellation)
    {
        IPEndPoint own = silo.SiloAddress.Endpoint;
        if (!setup.ClustersItself || settings.Silo.SiloPort != own.Port)
            return Task.CompletedTask;
        ClusterMark mark = new(grid.Value, silo.SiloAddress);
        UnusedSiloFolder[] unused = mark.Founding.Length > 0 ? [] : UnusedSiloFolder.Find(grid.Value, own, cluster.Value.ClusterId, mark);
        if (Array.Find(unused, static folder => folder.Port == EndpointOptions.DEFAULT_SILO_PORT) is not { } hidden)
            return Task.CompletedTask;
        throw new OrleansConfigurationException(
            $"{hidden.Describe(grid.Value.FolderOf(own, "")!)} If that folder belongs to another silo, start that one first.");
    }

    private async Task CheckStorageAsync(CancellationToken cancellation)
    {
        const string Default = GridConstants.RecordStorage;
        string chosen = grid.Value.RecordStorage;
        if (chosen == Default || chosen != settings.Grid.RecordStorage)
            return;
        if (await HasClusterAsync(chosen, cancellation) is false && await HasClusterAsync(Default, cancellation) is true)
        {
            throw new OrleansConfigurationException(
                $"Grid:RecordStorage is '{chosen}', but that storage is empty, and the storage '{Default}' has this cluster's metadata. " +
                $"Remove the setting. To start an empty cluster instead, remove the storage '{Default}' from the application.");
        }
    }

    /// <summary>Returns null if the storage is missing or unusable at this stage, as one is that needs grains or Grid itself.</summary>
    private async Task<bool?> HasClusterAsync(string storage, CancellationToken cancellation)
    {
        try
        {
            ClusterStateStore store = new(services, storage);
            return !store.IsDevelopment && (await store.ReadAsync().WaitAsync(ReadTimeout, cancellation)).State.Bootstrapped;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException && !cancellation.IsCancellationRequested)
        {
            return null;
        }
    }
}
