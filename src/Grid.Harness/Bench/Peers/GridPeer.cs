using System.Net;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Harness.Bench.Collections;
using Grid.Silo.Operators;

namespace Grid.Harness.Bench.Peers;

/// <summary>A Grid cluster on loopback, and its clients.</summary>
internal sealed class GridPeer(ServedSilos silos, PeersSetup setup, ClientApi api) : IPeerServer
{
    private const string Keyspace = "bench";

    private readonly List<HarnessClient> _clients = [];
    private readonly ApplicationDriver _applications = new();
    private BullMqDriver? _jobs;

    public string Version => SiloExaminer.Version;

    public IReadOnlyList<int> Processes => silos.Processes;

    public IPEndPoint RespPort => silos.RespPortOf(0);

    public ILoadDriver? Driver => setup.Load switch
    {
        PeersLoad.RespBenchmark => field ??= new RespBenchmarkDriver(RespPort, setup.Certificates),
        PeersLoad.Applications => _applications,
        PeersLoad.BullMq => _jobs ??= new BullMqDriver(RespPort),
        _ => null,
    };

    /// <summary>Starts the silos and waits until every shard has all its copies. If the setup has applications, they host the silos.</summary>
    public static Task<IPeerServer> StartAsync(PeersSetup setup, string folder, CancellationToken cancellation) =>
        StartAsync(setup, folder, isEmbedded: setup.Load == PeersLoad.Applications, ClientApi.GridClient, cancellation);

    /// <summary>Like <see cref="StartAsync(PeersSetup, string, CancellationToken)"/>, but the setup's applications are external clients.</summary>
    public static Task<IPeerServer> StartStandaloneAsync(PeersSetup setup, string folder, CancellationToken cancellation) =>
        StartAsync(setup, folder, isEmbedded: false, ClientApi.GridClient, cancellation);

    /// <summary>Returns the start of a cluster whose clients use a grain client API.</summary>
    public static PeerStart Through(ClientApi api) =>
        (setup, folder, cancellation) => StartAsync(setup, folder, isEmbedded: false, api, cancellation);

    public async Task<ILoadStore> ConnectAsync(int clients, CancellationToken cancellation)
    {
        while (_clients.Count < clients)
            _clients.Add(await ConnectClientAsync(cancellation));
        return new ClientGroup([.. _clients.Take(clients).Select(StoreOf)]);
    }

    public async Task<ILoadStore> ConnectAsync(int clients, CollectionWorkload workload, CancellationToken cancellation)
    {
        await ConnectAsync(clients, cancellation);
        return new ClientGroup([.. _clients.Take(clients).Select(client => new GridCollectionStore(client.Grid.GetKeyspace(Keyspace), workload))]);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_clients.Select(static client => client.DisposeAsync().AsTask()));
        await _applications.DisposeAsync();
        if (_jobs is not null)
            await _jobs.DisposeAsync();
        await silos.DisposeAsync();
    }

    private static async Task<IPeerServer> StartAsync(
        PeersSetup setup, string folder, bool isEmbedded, ClientApi api, CancellationToken cancellation)
    {
        (string, object)[] settings =
        [
            .. setup.IsProduction ? ServedSilos.ProductionSettings : ReplicationSettings(setup),
            ("Grid:DataDirectory", setup.OnDisk ? Path.Combine(folder, "data") : ""),
            ("Grid:ProcedureAssemblies", setup.HasCollections ? typeof(TransferProcedure).Assembly.Location : ""),
            .. setup.SiloSettings,
        ];
        ServedSilos silos = new(setup.Servers, folder, settings)
        {
            Keepers = setup.IsProduction ? setup.Servers : 1,
            Executable = setup.GridExecutable,
            Certificates = setup.Certificates,
            HasProcedures = setup.HasCollections,
            HasRespPorts = setup is { Load: PeersLoad.RespBenchmark } or { IsProduction: true, Load: not PeersLoad.Applications },
        };
        GridPeer peer = new(silos, setup, api);
        try
        {
            await peer.StartProcessesAsync(isEmbedded, cancellation);
            return peer;
        }
        catch
        {
            await peer.DisposeAsync();
            throw;
        }
    }

    /// <summary>Rejects writes that no replica has, which is the equivalent of checking the result of WAIT.</summary>
    private static (string, object)[] ReplicationSettings(PeersSetup setup) =>
        [("Grid:Replicas", 1), ("Grid:MinInSync", setup.Servers > 1 ? 1 : 0)];

    private Task<HarnessClient> ConnectClientAsync(CancellationToken cancellation) => api == ClientApi.GridClient
        ? silos.ConnectAsync(cancellation)
        : HarnessClient.ConnectPlainToBenchAsync([.. Enumerable.Range(0, setup.Servers).Select(silos.GatewayOf)], cancellation);

    private ILoadStore StoreOf(HarnessClient client)
    {
        GridLoadStore store = new(client.Cluster.GetGrid().GetKeyspace(Keyspace, new KeyspaceOptions { Durability = setup.Durability }));
        return api == ClientApi.KeyspaceGrain ? new KeyspaceGrainLoadStore(client.Grains.GetGrain<IKeyspaceGrain>(Keyspace), store) : store;
    }

    private async Task StartSiloAsync(int silo, bool isEmbedded, CancellationToken cancellation)
    {
        if (isEmbedded)
        {
            await _applications.AddAsync([BenchApplication.EmbeddedCommand, .. silos.EmbeddedSettings(silo)], cancellation);
            return;
        }

        silos.Begin(silo);
        await silos.UntilUpAsync(silo, cancellation);
    }

    private async Task StartProcessesAsync(bool isEmbedded, CancellationToken cancellation)
    {
        // Voters start only together.
        await Task.WhenAll(Enumerable.Range(0, silos.Keepers).Select(silo => StartSiloAsync(silo, isEmbedded, cancellation)));
        for (int silo = silos.Keepers; silo < setup.Servers; silo++)
            await StartSiloAsync(silo, isEmbedded, cancellation);

        await ConnectAsync(1, cancellation);
        await silos.UntilHealthyAsync(_clients[0].Operator, cancellation);
        if (isEmbedded || setup.Load != PeersLoad.Applications)
            return;
        string[] gateways = [.. Enumerable.Range(0, setup.Servers).Select(silo => silos.GatewayOf(silo).ToString())];
        for (int i = 0; i < setup.Servers; i++)
            await _applications.AddAsync([BenchApplication.ExternalCommand, .. gateways], cancellation);
    }
}
