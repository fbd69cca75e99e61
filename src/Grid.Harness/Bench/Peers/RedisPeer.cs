using System.Diagnostics;
using System.Net;
using Grid.Harness.Bench.Collections;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using StackExchange.Redis;

namespace Grid.Harness.Bench.Peers;

/// <summary>A RESP server on loopback, optionally with replicas, and its StackExchange.Redis clients in this process.</summary>
internal sealed class RedisPeer(IPEndPoint primary, int awaitedReplicas, BenchCertificates? certificates) : IPeerServer
{
    /// <summary>The connections of a single client that sends WAIT. The command blocks its connection, so one would serialize all callers.</summary>
    private const int WaitingConnections = 64;

    private const int AttachWaitMs = 1000;

    /// <summary>The timeout for calls and connections. Grid's client uses the same call timeout.</summary>
    private const int CallMs = 30_000;
    private static readonly TimeSpan AttachLimit = TimeSpan.FromMinutes(1);

    /// <summary>The INFO fields with the version, most specific first, because compatible servers also report a Redis version.</summary>
    private static readonly string[] VersionFields = ["valkey_version", "garnet_version", "redis_version"];

    private readonly List<RedisServer> _servers = [];
    private readonly List<ConnectionMultiplexer> _connections = [];

    public string Version { get; private set; } = "";

    public IPEndPoint RespPort => primary;

    public ILoadDriver? Driver { get; private init; }

    public IReadOnlyList<int> Processes { get => field ?? [.. _servers.Select(static server => server.Id)]; private init; }

    /// <summary>Returns Redis clients of a server that is already running. Disposing them leaves the server running.</summary>
    public static IPeerServer ClientsOf(IPeerServer server, BenchCertificates? certificates = null) =>
        new RedisPeer(server.RespPort, awaitedReplicas: 0, certificates) { Version = server.Version, Processes = server.Processes };

    /// <summary>Starts the server. If the setup has replicas, also starts them and waits until they are in sync.</summary>
    /// <param name="program">The name of the executable.</param>
    /// <param name="arguments">Returns the arguments for an endpoint, a data directory and the setup.</param>
    /// <param name="setup">The servers to start.</param>
    /// <param name="awaitedReplicas">The number of replicas that must have a write before it completes.</param>
    /// <param name="folder">The directory for the files of all processes.</param>
    /// <param name="cancellation">Cancels the start.</param>
    public static async Task<IPeerServer> StartAsync(
        string program,
        Func<IPEndPoint, string, PeersSetup, string[]> arguments,
        PeersSetup setup,
        int awaitedReplicas,
        string folder,
        CancellationToken cancellation)
    {
        string path = InstalledProgram.Find(program) ?? throw new CommandException(ExitCode.Failed, $"{program} is not installed.");
        IPEndPoint[] endpoints = [.. FreePorts.Find(setup.Servers).Select(static port => new IPEndPoint(IPAddress.Loopback, port))];
        RedisPeer peer = new(endpoints[0], awaitedReplicas, setup.Certificates)
        {
            Driver = setup.Load switch
            {
                PeersLoad.RespBenchmark => new RespBenchmarkDriver(endpoints[0], setup.Certificates),
                PeersLoad.BullMq => new BullMqDriver(endpoints[0]),
                _ => null,
            },
        };
        try
        {
            foreach (IPEndPoint at in endpoints)
            {
                string home = Directory.CreateDirectory(Path.Combine(folder, $"{program}-{peer._servers.Count}")).FullName;
                string[] replicaOf = peer._servers.Count == 0 ? [] : ["--replicaof", .. endpoints[0].ToString().Split(':')];
                string[] command = [path, .. arguments(at, home, setup), .. replicaOf];
                peer._servers.Add(await RedisServer.StartAsync(command, at, home, TextWriter.Null, cancellation));
            }

            await peer.ConnectAsync(1, cancellation);
            if (setup.Servers > 1)
                await WaitForReplicasAsync(peer._connections[0].GetDatabase(), setup.Servers - 1, program, cancellation);
            peer.Version = await VersionAsync(peer._connections[0].GetServer(endpoints[0]));
            return peer;
        }
        catch
        {
            await peer.DisposeAsync();
            throw;
        }
    }

    public async Task<ILoadStore> ConnectAsync(int clients, CancellationToken cancellation)
    {
        int connections = awaitedReplicas > 0 && clients == 1 ? WaitingConnections : clients;
        while (_connections.Count < connections)
        {
            ConfigurationOptions options = new() { EndPoints = { primary }, AllowAdmin = true, ConnectTimeout = CallMs, AsyncTimeout = CallMs };
            certificates?.Apply(options);
            _connections.Add(await ConnectionMultiplexer.ConnectAsync(options).WaitAsync(cancellation));
        }

        IEnumerable<IDatabase> databases = _connections.Take(connections).Select(static connection => connection.GetDatabase());
        return new ClientGroup([.. databases.Select(database => new RedisLoadStore(database, awaitedReplicas))]);
    }

    public async Task<ILoadStore> ConnectAsync(int clients, CollectionWorkload workload, CancellationToken cancellation)
    {
        await ConnectAsync(clients, cancellation);
        return new ClientGroup([.. _connections.Take(clients).Select(connection => new RedisCollectionStore(connection.GetDatabase(), workload))]);
    }

    public async ValueTask DisposeAsync()
    {
        if (Driver is IAsyncDisposable driver)
            await driver.DisposeAsync();
        foreach (ConnectionMultiplexer connection in _connections)
            await connection.DisposeAsync();
        foreach (RedisServer server in _servers)
            await server.DisposeAsync();
    }

    private static async Task WaitForReplicasAsync(IDatabase database, int replicas, string program, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while ((int)await database.ExecuteAsync("WAIT", replicas, AttachWaitMs).WaitAsync(cancellation) < replicas)
        {
            if (Stopwatch.GetElapsedTime(began) > AttachLimit)
                throw new CommandException(ExitCode.Failed, $"the {program} replicas did not sync within {AttachLimit.TotalSeconds} s.");
        }
    }

    private static async Task<string> VersionAsync(IServer server)
    {
        KeyValuePair<string, string>[] fields = [.. (await server.InfoAsync("server")).SelectMany(static section => section)];
        return VersionFields.Select(name => fields.FirstOrDefault(field => field.Key == name).Value).OfType<string>().FirstOrDefault() ?? "";
    }
}
