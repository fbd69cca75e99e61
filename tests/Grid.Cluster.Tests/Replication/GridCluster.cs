using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Links;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Metadata;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Storage;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>
/// An in-process cluster whose metadata outlives all its silos. Tests that kill a silo can enable fast failure detection.
/// </summary>
internal sealed class GridCluster : IAsyncDisposable
{
    private static readonly TimeSpan StartTime = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan StopTime = TimeSpan.FromMinutes(2);

    /// <summary>The reasons for a refused handover that only indicate a slow machine.</summary>
    private static readonly string[] TooLate =
        ["did not respond within", "is not in sync, or the lease is not held", "did not receive the last mutations in time"];

    private readonly InProcessTestCluster _cluster;
    private readonly GridOptions _asStarted;

    private GridCluster(InProcessTestCluster cluster, int shards, Counters counters)
    {
        _cluster = cluster;
        _asStarted = SettingsOf(Silos[0]).Current;
        Shards = shards;
        Counters = counters;
    }

    /// <summary>Returns the settings of a small, fast cluster that requires one in-sync member in addition to the primary.</summary>
    public static Action<GridOptions> Small(int shards, int replicas = 1) => options =>
    {
        options.ShardCount = shards;
        options.Replicas = replicas;
        options.MinInSync = 1;
        options.SyncWindowMs = 20;
        options.ReplicaTimeoutMs = 1000;
    };

    public int Shards { get; }

    /// <summary>The replication counters of all silos.</summary>
    public Counters Counters { get; }

    /// <summary>The cluster's metadata store.</summary>
    public TestRecordStorage Records => (TestRecordStorage)ServicesOf(Silos[0]).GetRequiredKeyedService<IGrainStorage>(GridConstants.RecordStorage);

    public IClusterClient Client => _cluster.Client;

    public IReadOnlyList<InProcessSiloHandle> Silos => _cluster.Silos;

    /// <summary>The probe interval for tests in which the other silos must detect a killed one.</summary>
    public const int QuickProbeMs = 500;

    /// <summary>Starts silos. By default, a silo that stalls for a few seconds is not declared dead.</summary>
    public static async Task<GridCluster> StartAsync(
        short silos, Action<GridOptions> configure, IGridStreamFaults? faults = null, TimeSpan claimTime = default, int probeMs = 5000,
        Action<IServiceCollection>? services = null)
    {
        TestRecordStorage records = new();
        Counters counters = new();
        GridOptions options = new();
        configure(options);
        InProcessTestClusterBuilder builder = new(silos);
        builder.Options.ConfigureFileLogging = false;
#pragma warning disable ORLEANSEXP003 // Grid's design requires this directory.
        builder.Options.UseDistributedGrainDirectory = true;
#pragma warning restore ORLEANSEXP003
        builder.ConfigureHost(static host => host.Services.UseTestCaches());

        // Tests also start silos while shards are unavailable.
        builder.ConfigureHost(static host => host.Configuration["Silo:StartWaitSeconds"] = "0");
        builder.ConfigureSilo((_, silo) =>
        {
            silo.Services.AddKeyedSingleton<IGrainStorage>(GridConstants.RecordStorage, records);
            silo.Services.AddSingleton<IMeterFactory>(counters);
            services?.Invoke(silo.Services);
            if (faults is not null)
                silo.Services.AddKeyedSingleton(GridConstants.StreamProvider, faults);

            // Calls on the silos' own grids use the same timeout as the tests.
            silo.Services.Configure<GridClientOptions>(static client => client.Timeout = Until.Limit);
            silo.AddGrid(o =>
            {
                o.TrialPeriodMs = 0;
                // Copies stay in place unless a test enables rebalancing.
                o.Rebalance = false;
                o.DrainMs = 0;
                o.BootstrapSilos = silos;
                o.ProbeTimeoutMs = probeMs;
                configure(o);
            });

            // Only a test empties the store during bootstrap, and the membership is never lost.
            silo.Services.AddSingleton(provider =>
            {
                ClusterBootstrap bootstrap = ActivatorUtilities.CreateInstance<ClusterBootstrap>(provider);
                bootstrap.ClaimTime = claimTime;
                bootstrap.WriteBackTime = TimeSpan.Zero;
                return bootstrap;
            });
            // A silo that hands its shards over before it stops may need more than the test cluster's default 30 s.
            silo.Services.PostConfigure<HostOptions>(static host => host.ShutdownTimeout = StopTime);
            silo.Configure<ClusterMembershipOptions>(o =>
            {
                o.ProbeTimeout = o.MinProbeTimeout = o.MaxProbeTimeout = TimeSpan.FromMilliseconds(probeMs);
                o.NumMissedProbesLimit = 2;
            });
            silo.ConfigureLogging(logging =>
            {
                logging.ClearProviders();
                logging.SetMinimumLevel(LogLevel.Warning);
                if (Environment.GetEnvironmentVariable("GRID_TEST_LOG") is { } file)
                {
                    logging.AddFilter("Grid", LogLevel.Information);
                    logging.AddProvider(new FileLog(file));
                }
            });
        });
        InProcessTestCluster cluster = builder.Build();
        await Until.OverAsync("the silos start", cluster.DeployAsync(), StartTime);
        return new GridCluster(cluster, options.ShardCount, counters);
    }

    /// <summary>Kills a silo without a graceful shutdown.</summary>
    public Task KillAsync(InProcessSiloHandle silo) => Until.OverAsync($"silo {silo.SiloAddress} is killed", _cluster.KillSiloAsync(silo), StopTime);

    /// <summary>Stops a silo gracefully.</summary>
    public Task StopAsync(InProcessSiloHandle silo) => Until.OverAsync($"silo {silo.SiloAddress} stops", _cluster.StopSiloAsync(silo), StopTime);

    public Task<InProcessSiloHandle> StartSiloAsync() => _cluster.StartAdditionalSiloAsync().WaitAsync(StartTime, TestContext.Current.CancellationToken);

    public IServiceProvider ServicesOf(InProcessSiloHandle silo) => _cluster.GetSiloServiceProvider(silo.SiloAddress);

    public GridSettings SettingsOf(InProcessSiloHandle silo) => ServicesOf(silo).GetRequiredService<GridSettings>();

    /// <summary>Resets all silos to their initial settings, applies the change, and waits until every link reflects it.</summary>
    public async Task ChangeAsync(int copies, Action<GridOptions> change)
    {
        GridOptions next = _asStarted.Copy();
        change(next);
        foreach (InProcessSiloHandle silo in Silos)
            Assert.Empty(SettingsOf(silo).Replace(next));
        bool packed = next.Compression != ReplicationCompression.None;
        await Until.TrueAsync(
            () => IsWhole(copies, out _) && Replicas.All(replica => replica.Phase == ReplicaPhase.Following && replica.Traits.HasFlag(LinkTraits.PackedCommands) == packed),
            DescribeReplicas);
    }

    /// <summary>Returns a status that includes every silo's report. An ordinary status omits silos that respond slowly.</summary>
    public async Task<ClusterStatus> StatusAsync()
    {
        ClusterStatus? status = null;
        await Until.AnswersAsync("all silos tell of their copies", async () =>
        {
            status = await Client.GetGrain<IGridOperatorGrain>(0).GetStatusAsync();

            // A silo that has reported has a positive weight.
            return status.Silos.All(static silo => silo.Weight > 0);
        });
        return status!;
    }

    /// <summary>All replicas on all silos.</summary>
    public IEnumerable<ShardReplica> Replicas => Enumerable.Range(0, Shards).SelectMany(CopiesOf).Select(static copy => copy.Replica).OfType<ShardReplica>();

    public string DescribeReplicas() =>
        string.Join("; ", Replicas.Select(static replica => $"shard {replica.Copy.Shard}: {replica.Phase}, {replica.Traits}, fresh at {replica.Copy.FreshAtMs}, copy {replica.Copy.State}"));

    /// <summary>Returns all copies of a shard.</summary>
    public IEnumerable<HostedCopy> CopiesOf(int shard) =>
        Silos.Select(silo => ServicesOf(silo).GetRequiredService<CopyHost>().Find(shard)).OfType<HostedCopy>();

    /// <summary>Describes a shard's copies, their owners and the in-sync set, for assertion messages.</summary>
    public string Describe(int shard)
    {
        HostedCopy[] hosted = [.. CopiesOf(shard)];
        return $"in sync are {string.Join(", ", InSync(hosted))}; copies: "
            + string.Join(", ", hosted.Select(static copy => $"{copy.Copy.Name} {copy.Copy.State}, {(copy.Primary is not null ? "primary" : copy.Replica is not null ? "replica" : "idle")}"));
    }

    /// <summary>Returns the content digests of a shard's copies.</summary>
    public async Task<IReadOnlyList<(string Silo, long Offset, string Digest)>> DigestAsync(int shard)
    {
        List<CopyDigest> digests = [];
        foreach (InProcessSiloHandle silo in Silos)
        {
            IGridSiloServiceClient client = ServicesOf(silo).GetRequiredService<IGridSiloServiceClient>();
            if (await client.At(silo.SiloAddress).DigestAsync(shard) is { } digest)
                digests.Add(digest);
        }

        // Each copy ends sessions at its own time, and then has no digest of their records. A killed silo may have notified only one.
        bool haveRecords = digests.TrueForAll(static copy => copy.Sessions.Length > 0);
        return digests.ConvertAll(copy =>
            (copy.Silo, copy.Offset, copy.Problem ?? $"{copy.Digest} {(haveRecords ? copy.Sessions : copy.SessionMarkers)}"));
    }

    private static CopyName[] InSync(HostedCopy[] hosted)
    {
        HostedCopy? primaryCopy = hosted.FirstOrDefault(static copy => copy.Primary is { IsDown: false });
        return primaryCopy?.Use(_ => primaryCopy.Primary?.Record.InSync.ToArray()) ?? [];
    }

    /// <summary>Returns whether every shard has a primary and an in-sync set of <paramref name="copies"/> existing copies.</summary>
    public bool IsWhole(int copies, out string state)
    {
        for (int shard = 0; shard < Shards; shard++)
        {
            HostedCopy[] hosted = [.. CopiesOf(shard)];
            CopyName[] inSync = InSync(hosted);
            int there = inSync.Count(name => hosted.Any(copy => copy.Copy.Name == name));
            if (inSync.Length != copies || there != copies)
            {
                state = $"shard {shard} has {inSync.Length} of {copies} copies in sync, {there} of them are there\n{Counters}";
                return false;
            }
        }

        state = "whole";
        return true;
    }

    public async Task UntilHealthyAsync(int copies)
    {
        string state = "";
        await Until.TrueAsync(() => IsWhole(copies, out state), () => state);
    }

    /// <summary>
    /// Waits until exactly this many replicas have links and all are in the sync window. Use it with <see cref="HeldSyncs"/>.
    /// </summary>
    public Task UntilInWindowAsync(int shard, int replicas) => Until.TrueAsync(
        () => PhasesOf(shard) is var phases && phases.Length == replicas && phases.All(static phase => phase == LinkPhase.Waiting),
        () => $"the links of shard {shard} are {string.Join(", ", PhasesOf(shard))}, and {replicas} are to wait");

    /// <summary>Returns the phases of the links of a shard's primary.</summary>
    private LinkPhase[] PhasesOf(int shard)
    {
        HostedCopy hosted = ServicesOf(PrimaryOf(shard)).GetRequiredService<CopyHost>().Find(shard)!;
        return hosted.Use(_ => hosted.Primary!.ViewLinks().Select(static link => link.Phase).ToArray());
    }

    /// <summary>Waits until a shard's copies are at the same offset with the same content.</summary>
    public async Task UntilDigestsAreEqualAsync(int copies)
    {
        for (int shard = 0; shard < Shards; shard++)
        {
            IReadOnlyList<(string Silo, long Offset, string Digest)> digests = [];
            for (long start = Stopwatch.GetTimestamp(); digests.Count != copies || digests.Select(digest => (digest.Offset, digest.Digest)).Distinct().Count() != 1;)
            {
                if (Stopwatch.GetElapsedTime(start) > Until.Limit)
                    Assert.Fail($"After {Until.Limit.TotalSeconds} s the copies of shard {shard} differ: {string.Join("; ", digests)}\n{Counters}");
                digests = await DigestAsync(shard);
                await Task.Delay(5, TestContext.Current.CancellationToken);
            }
        }
    }

    /// <summary>Returns the silo that hosts a shard's primary.</summary>
    public InProcessSiloHandle PrimaryOf(int shard) =>
        Silos.First(silo => ServicesOf(silo).GetRequiredService<CopyHost>().Find(shard)?.Primary is { IsDown: false });

    /// <summary>Returns the silos that host a replica of a shard.</summary>
    public IReadOnlyList<InProcessSiloHandle> ReplicasOf(int shard) =>
        [.. Silos.Where(silo => ServicesOf(silo).GetRequiredService<CopyHost>().Find(shard) is { } copy && copy.Primary is not { IsDown: false })];

    /// <summary>Returns the copy of a shard on a silo.</summary>
    public ShardCopy CopyOn(int shard, InProcessSiloHandle silo) => ServicesOf(silo).GetRequiredService<CopyHost>().Find(shard)!.Copy;

    /// <summary>Drops a replica's copy, as an operator can. The replica then gets a full sync.</summary>
    public async Task DropReplicaAsync(int shard, InProcessSiloHandle silo) =>
        Assert.Null(await ServicesOf(silo).GetRequiredService<IGridSiloServiceClient>().At(silo.SiloAddress).DropReplicaAsync(shard));

    /// <summary>Asks a silo's replica to follow the primary of an epoch, as that primary does.</summary>
    public Task FollowAsync(int shard, InProcessSiloHandle silo, long epoch) => ReplicaGrainOf(shard, silo).FollowAsync(epoch, endedAttach: 0);

    /// <summary>Hands a shard over, retrying if a stall prevented it. Any other refusal fails the test.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="receiver">The silo that receives the shard.</param>
    /// <param name="asks">The silo that requests the handover.</param>
    public Task HandOverAsync(int shard, InProcessSiloHandle receiver, InProcessSiloHandle asks)
    {
        IShardReplicationGrain grain = ServicesOf(asks).GetRequiredService<IGrainFactory>().GetGrain<IShardReplicationGrain>(shard);
        string? problem = null;
        return Until.AnswersAsync(
            $"shard {shard} is handed over to {receiver.SiloAddress}",
            async () =>
            {
                problem = await grain.HandOverAsync(receiver.SiloAddress.ToParsableString());
                Assert.True(problem is null || IsTooLate(problem), problem);
                return problem is null;
            },
            () => problem ?? "");
    }

    private static bool IsTooLate(string refusal) => TooLate.Any(reason => refusal.Contains(reason, StringComparison.Ordinal));

    /// <summary>Deactivates a replica's grain and keeps its copy.</summary>
    public Task DeactivateReplicaAsync(int shard, InProcessSiloHandle silo) => _cluster.DeactivateAsync(ReplicaGrainOf(shard, silo));

    public async ValueTask DisposeAsync()
    {
        Counters.Dispose();
        await _cluster.ReleaseAsync().WaitAsync(StopTime);
    }

    /// <summary>Gets the grain through a silo, because its interface is not available to clients.</summary>
    private IReplicaGrain ReplicaGrainOf(int shard, InProcessSiloHandle silo) =>
        ServicesOf(silo).GetRequiredService<IGrainFactory>().GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(shard, silo.SiloAddress.ToParsableString()));
}
