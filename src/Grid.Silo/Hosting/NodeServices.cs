using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Node.Settings;
using Grid.Node.Snapshots;
using Grid.Node.Telemetry;
using Grid.Silo.Disks;
using Grid.Silo.Events;
using Grid.Silo.Pairs;
using Grid.Silo.Snapshots;
using Grid.Storage;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>Registers the parts of the silo's node, and connects them to the silo's address, settings and events.</summary>
internal static class NodeServices
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<INodeSettings>(static provider => provider.GetRequiredService<GridSettings>());
        services.AddSingleton(CreateCopies);
        services.AddSingleton<CopyClock>();

        services.AddSingleton(CreateDisk);
        services.AddSingleton<CopyBases>();
        services.AddSingleton<CopyWriter>();

        services.AddSingleton<SyncSlots>();
        services.AddSingleton<SyncRateLimiter>();
        services.AddSingleton(CreateSnapshotFiles);
        services.AddSingleton<CompressionTuner>();
        services.AddSingleton<BackgroundThreads>();
        services.AddSingleton<SyncServices>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, TieringPauseRequest>();

        services.AddSingleton<SiloPeers>();
        services.AddSingleton(CreateSender);
        services.AddSingleton<PairFlush>();
        services.AddSingleton<PairReceiver>();
    }

    private static CopyHost CreateCopies(IServiceProvider services) =>
        new(services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString(), services.GetRequiredService<PagePool>());

    private static CopyDisk CreateDisk(IServiceProvider services) => SiloDisk.Create(
        services.GetRequiredService<ILocalSiloDetails>(),
        services.GetRequiredService<GridSettings>(),
        services.GetRequiredService<FailureReporter>(),
        services.GetRequiredService<TimeProvider>());

    private static SnapshotFiles CreateSnapshotFiles(IServiceProvider services)
    {
        SiloAddress silo = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        string directory = services.GetRequiredService<GridSettings>().Current.SnapshotDirectory;
        return new SnapshotFiles(directory, silo.Endpoint, silo.Generation, services.GetRequiredService<ILogger<SnapshotFiles>>());
    }

    private static PairSender CreateSender(IServiceProvider services) => new(
        services.GetRequiredService<SiloPeers>().Reach,
        services.GetRequiredService<PairFlush>(),
        services.GetRequiredService<LocalShards>(),
        services.GetRequiredService<ReplicationInstruments>(),
        services.GetRequiredService<TimeProvider>(),
        ThreadPoolWorkQueue.Instance,
        services.GetRequiredService<ILogger<PairSender>>());
}
