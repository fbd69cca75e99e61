using Grid.Client.Routing;
using Grid.Commands;
using Grid.Node;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Node.Settings;
using Grid.Node.Telemetry;
using Grid.Node.Time;
using Grid.Silo.Commands;
using Grid.Silo.Disks;
using Grid.Silo.Events;
using Grid.Silo.Pairs;
using Grid.Silo.Rebalancing;
using Grid.Silo.Stores;
using Grid.Silo.Telemetry;
using Grid.Silo.Time;
using Grid.Storage;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Registers the parts of the silo's node, and connects them to the silo's address, settings and events.</summary>
internal static class NodeServices
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<INodeSettings>(static provider => provider.GetRequiredService<GridSettings>());
        services.AddSingleton(CreateCopies);
        services.AddSingleton<CopyClock>();
        services.AddLoop<RolloutWatch>();
        services.AddSingleton(CreateNode);
        services.AddSingleton(static provider => provider.GetRequiredService<GridNode>().Primaries);
        services.AddSingleton(static provider => provider.GetRequiredService<GridNode>().Requests);
        services.AddSingleton(static provider => provider.GetRequiredService<GridNode>().Requests.Reads);
        services.AddSingleton(static provider => provider.GetRequiredService<GridNode>().Replication);

        services.AddSingleton(CreateDisk);
        services.AddSingleton<BacklogArchiver>();
        services.AddSingleton(CreateCheckpoints);
        services.AddSingleton<CopyWriter>();

        services.AddSingleton<SyncSlots>();
        services.AddSingleton<SyncRateLimiter>();
        services.AddSingleton(CreateSnapshotFiles);
        services.AddSingleton(static provider => new BackgroundThreads(LowersPriority(provider)));
        services.AddSingleton<SyncServices>();

        services.AddSingleton<SiloPeers>();
        services.AddSingleton(CreateSender);
        services.AddSingleton(CreateLanes);
    }

    public static CopyHost CreateCopies(IServiceProvider services) =>
        new(services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString(), services.GetRequiredService<PagePool>())
        {
            HasDataDirectory = services.GetRequiredService<GridSettings>().Current.UsesDataDirectory,
        };

    public static CopyDisk CreateDisk(IServiceProvider services) => SiloDisk.Create(
        services.GetRequiredService<ILocalSiloDetails>(),
        services.GetRequiredService<GridSettings>(),
        services.GetRequiredService<FailureReporter>(),
        services.GetRequiredService<TimeProvider>());

    private static GridNode CreateNode(IServiceProvider services)
    {
        SiloClock clock = SiloClock.Of(services.GetRequiredService<TimeProvider>());
        CopyHost copies = services.GetRequiredService<CopyHost>();
        GridSettings settings = services.GetRequiredService<GridSettings>();
        Lazy<CommandHost> commands = new(() => services.GetRequiredService<SiloCommands>().Host);
        NodeEnvironment environment = new()
        {
            Now = () => clock.Now,
            Hash = ShardHash.Shard,
            Route = static (routing, keyspace, key, shardCount, hash) => routing.ShardOf(keyspace, key, shardCount, hash),
            Stores = services.GetRequiredService<RegisteredStores>().Node,
            ReplicaReads = new ReplicaReads(shard => copies.Find(shard)?.Copy, copies.Reads) { Commands = () => commands.Value },
            HasLeasedCache = keyspace => settings.Current.HasLeasedCache(keyspace),
            Meter = services.GetRequiredService<OperationMeter>(),
            Background = services.GetRequiredService<BackgroundThreads>(),
            Journal = services.GetRequiredService<CopyWriter>(),
            Checkpoints = services.GetRequiredService<CopyBases>(),
        };
        return new GridNode(copies, services.GetRequiredService<INodeSettings>(), environment);
    }

    private static SnapshotFiles CreateSnapshotFiles(IServiceProvider services)
    {
        SiloAddress silo = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        string directory = services.GetRequiredService<GridSettings>().Current.SnapshotDirectory;

        // Only its owner can enter the directory, so the users of a machine cannot share one.
        if (string.IsNullOrEmpty(directory))
            directory = Path.Combine(Path.GetTempPath(), $"grid-snapshots-{GetUserName()}");
        return new SnapshotFiles(directory, silo.Endpoint, silo.Generation, services.GetRequiredService<ILogger<SnapshotFiles>>());
    }

    private static string GetUserName()
    {
        try
        {
            return Environment.UserName;
        }
        catch (IOException)
        {
            // A minimal container image has no user database.
            return "";
        }
    }

    private static Lanes CreateLanes(IServiceProvider services)
    {
        int configured = services.GetRequiredService<IOptions<GridProcessOptions>>().Value.Lanes;
        return configured > 0 ? new Lanes(configured) : Lanes.ForCpus(Environment.ProcessorCount);
    }

    private static PairSender CreateSender(IServiceProvider services) => new(
        services.GetRequiredService<SiloPeers>().Reach,
        services.GetRequiredService<Lanes>(),
        services.GetRequiredService<LocalShards>(),
        services.GetRequiredService<ReplicationInstruments>(),
        services.GetRequiredService<TimeProvider>(),
        ThreadPoolWorkQueue.Instance,
        services.GetRequiredService<ILogger<PairSender>>());

    private static CopyBases CreateCheckpoints(IServiceProvider services) => new(
        services.GetRequiredService<CopyHost>(),
        services.GetRequiredService<INodeSettings>(),
        services.GetRequiredService<OperationMeter>(),
        services.GetRequiredService<ILogger<CopyBases>>(),
        services.GetRequiredService<TimeProvider>())
    {
        HasLowPriority = LowersPriority(services),
    };

    private static bool LowersPriority(IServiceProvider services) =>
        services.GetRequiredService<IOptions<GridProcessOptions>>().Value.LowerBackgroundPriority;
}
