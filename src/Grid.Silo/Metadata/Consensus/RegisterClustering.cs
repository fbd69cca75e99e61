using System.Net;
using Grid.Consensus;
using Grid.Security.OrleansInternals;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>Registers the embedded metadata store, which keeps membership and shard records in the silos.</summary>
internal static class RegisterClustering
{
    /// <summary>Adds the services.</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="storage">The name of the grain storage for the shard records.</param>
    /// <param name="isUsed">
    /// Returns false if the host has added other clustering since. The store then never starts, and its optional services are null.
    /// </param>
    public static void AddTo(IServiceCollection services, string storage, Func<bool>? isUsed = null)
    {
        isUsed ??= static () => true;
        services.AddOptions<EmbeddedClusteringOptions>();
        services.AddSingleton(provider => isUsed() ? Settings(provider) : null!);
        services.AddSingleton(OpenVoter);
        services.AddSingleton(static provider => VoterConnector.ForSilo(handler => SiloConnectionHooks.BuildOutbound(provider, handler)));
        EarlierSilos.AddTo(services);
        AddOptional<RegisterNode>();
        services.AddSingleton(static provider =>
        {
            VoterPeers peers = provider.GetRequiredService<RegisterNode>().Peers;
            peers.Renewing = provider.GetKeyedService<Func<byte[], Task<byte[]>>>(VoterFrameKind.Renewal);
            return peers;
        });
        services.AddSingleton<IMembershipTable, RegisterMembershipTable>();
        ServiceDescriptor? other = services.LastOrDefault(
            service => service.ServiceType == typeof(IGrainStorage) && storage.Equals(service.ServiceKey));
        services.AddKeyedSingleton(storage, (provider, _) =>
            isUsed() ? ActivatorUtilities.CreateInstance<RegisterGrainStorage>(provider) : other!.Create<IGrainStorage>(provider));
        services.AddSingleton<IRecordStorageWarnings, RegisterWarnings>();
        AddOptional<VoterSupervisor>();
        AddOptional<VoterStatus>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, VoterLifecycle>();
        VoterConnections.AddTo(services, isUsed);

        void AddOptional<T>()
            where T : class => services.AddSingleton(provider => isUsed() ? ActivatorUtilities.CreateInstance<T>(provider) : null!);
    }

    /// <exception cref="OrleansConfigurationException">The directory cannot be used.</exception>
    private static VoterHost OpenVoter(IServiceProvider provider)
    {
        string? folder = provider.GetRequiredService<RegisterSettings>().Folder;
        PredecessorWait? predecessor = provider.GetService<PredecessorWait>();
        CancellationToken stopping = provider.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        while (true)
        {
            try
            {
                return new VoterHost(folder, provider.GetRequiredService<ILogger<VoterHost>>());
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or NotSupportedException)
            {
                if (!PredecessorWait.IsLocked(failure) || predecessor?.Pause($"The directory {folder}", stopping) is not true)
                    throw DataDirectoryErrors.Unusable(folder!, failure);
            }
        }
    }

    private static RegisterSettings Settings(IServiceProvider provider)
    {
        EmbeddedClusteringOptions options = provider.GetRequiredService<IOptions<EmbeddedClusteringOptions>>().Value;
        GridOptions grid = provider.GetRequiredService<IOptions<GridOptions>>().Value;
        ClusterOptions cluster = provider.GetRequiredService<IOptions<ClusterOptions>>().Value;

        // Use the endpoint options, because the silo address itself depends on these settings.
        EndpointOptions endpoints = provider.GetRequiredService<IOptions<EndpointOptions>>().Value;
        IPEndPoint address = new(endpoints.AdvertisedIPAddress, endpoints.SiloPort);
        return new RegisterSettings
        {
            ClusterId = cluster.ClusterId,
            ServiceId = cluster.ServiceId,
            Installation = grid.Installation.Length > 0 ? grid.Installation : null,
            Address = address,
            GatewayPort = endpoints.GatewayPort,
            Silos = options.Parse(),
            HasAnyPort = options.HasAnyPort,
            Zone = provider.GetRequiredService<IOptions<GridZoneOptions>>().Value.Zone,
            Folder = grid.FolderOf(address, "records"),
            Voters = options.Voters,
            ExpectedSilos = grid.BootstrapSilos,
            IsDataless = !grid.HoldsData,
            IsCache = grid.Profile == GridProfile.Cache,
        };
    }
}

/// <summary>Hands over a silo's vote during its drain and again after it, while the silo is still fully functional.</summary>
internal sealed class VoterShutdownParticipant(VoterSupervisor voters) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>The stage in which the silo drains. It stops first.</summary>
    private const int DrainStage = ServiceLifecycleStage.Active + 1;

    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe(nameof(VoterShutdownParticipant), DrainStage, static _ => Task.CompletedTask, voters.DrainAsync);
        lifecycle.Subscribe(nameof(VoterShutdownParticipant), ServiceLifecycleStage.Active, static _ => Task.CompletedTask, voters.LeaveAsync);
    }
}
