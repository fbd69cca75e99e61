using System.Globalization;
using System.Net;
using System.Numerics;
using Grid.Client;
using Grid.Harness.Processes;

namespace Grid.Harness.Bench.Peers;

/// <summary>Starts a server. Leaves no process running if it fails or is canceled.</summary>
/// <param name="setup">The topology.</param>
/// <param name="folder">The directory for the server's files.</param>
/// <param name="cancellation">Cancels the start.</param>
internal delegate Task<IPeerServer> PeerStart(PeersSetup setup, string folder, CancellationToken cancellation);

/// <summary>A server that can be measured.</summary>
/// <param name="Name">The name for <c>--peers</c>.</param>
/// <param name="Program">The executable that must be installed, or null for Grid.</param>
/// <param name="Setups">The setups that the server supports.</param>
/// <param name="StartAsync">Starts the server.</param>
/// <param name="UsesJit">Whether the server compiles its code at run time and so needs a longer warm-up.</param>
internal sealed record Peer(string Name, string? Program, IReadOnlyList<PeersSetup> Setups, PeerStart StartAsync, bool UsesJit = true)
{
    /// <summary>The name of the server that the others are compared with.</summary>
    public const string Ours = "grid";

    /// <summary>The names of Grid with its other kinds of clients. They do not count as competitors of <see cref="Ours"/>.</summary>
    public const string OursEmbedded = "grid-embedded", OursThroughResp = "grid-resp";

    /// <inheritdoc cref="OursEmbedded"/>
    public const string OursThroughOrleans = "grid-orleans", OursThroughGrain = "grid-grain";

    /// <summary>All servers, in report order.</summary>
    public static IReadOnlyList<Peer> All { get; } =
    [
        new(Ours, null,
            [
                PeersSetup.One, PeersSetup.Three, PeersSetup.Replicated, PeersSetup.ReplicatedOnDisk, PeersSetup.Persisted,
                PeersSetup.Collections, PeersSetup.Resp, PeersSetup.RespThree, PeersSetup.Embedded, PeersSetup.EmbeddedThree,
                PeersSetup.Production, PeersSetup.ProductionJobs, PeersSetup.ProductionResp,
            ],
            GridPeer.StartAsync),

        // The calls of the production rows from applications that host the silos.
        new(OursEmbedded, null, [PeersSetup.Production],
            static (setup, folder, cancellation) => GridPeer.StartAsync(setup with { Load = PeersLoad.Applications }, folder, cancellation)),

        // The same calls from Redis clients. They need their own cluster, because their silo attracts the primaries.
        new(OursThroughResp, null, [PeersSetup.Production], GridPeer.StartAsync) { IsCalledThroughResp = true },

        // The same calls from plain Orleans clients.
        new(OursThroughOrleans, null, [PeersSetup.Production], GridPeer.Through(ClientApi.GetGrid)),
        new(OursThroughGrain, null, [PeersSetup.Production], GridPeer.Through(ClientApi.KeyspaceGrain)),

        // The baseline that shows the cost of a data directory.
        new("grid-in-memory", null, [PeersSetup.ReplicatedOnDisk],
            static (_, folder, cancellation) => GridPeer.StartAsync(PeersSetup.Replicated, folder, cancellation)),

        // The baseline for embedded silos: the same application as a client of standalone silos.
        new("grid-external", null, [PeersSetup.Embedded, PeersSetup.EmbeddedThree], GridPeer.StartStandaloneAsync),
        Redis("redis", "redis-server"),
        Redis("valkey", "valkey-server"),

        // In the production rows, valkey acknowledges a write before any replica has it, and this peer after both have it.
        new("valkey-wait", "valkey-server", [PeersSetup.Production],
            static (setup, folder, cancellation) => RedisPeer.StartAsync(
                "valkey-server", RedisArguments, setup, awaitedReplicas: 2, folder, cancellation),
            UsesJit: false)
        {
            IsOnlyForSets = true,
        },

        // Garnet has no WAIT command, so a client cannot learn that a replica has a write.
        new("garnet", "garnet-server", [PeersSetup.One, PeersSetup.Persisted, PeersSetup.Collections, PeersSetup.Resp],
            static (setup, folder, cancellation) => RedisPeer.StartAsync(
                "garnet-server", setup.HasCollections ? GarnetArgumentsWithLua : GarnetArguments, setup, awaitedReplicas: 0, folder, cancellation)),
    ];

    /// <summary>Whether the server differs from another one only in how it acknowledges sets.</summary>
    public bool IsOnlyForSets { get; init; }

    /// <summary>Whether Redis clients call the server instead of its own.</summary>
    public bool IsCalledThroughResp { get; init; }

    /// <summary>Whether the server's clients can connect with TLS. A plain Orleans client cannot.</summary>
    public bool SupportsTls => Setups.Contains(PeersSetup.Production) && Name is not (OursThroughOrleans or OursThroughGrain);

    /// <summary>Returns whether the server takes part in a row.</summary>
    public bool Supports(PeersRow row) => Setups.Contains(row.Setup) && (row.IsSet || !IsOnlyForSets);

    private static Peer Redis(string name, string program) => new(
        name,
        program,
        [
            PeersSetup.One, PeersSetup.Replicated, PeersSetup.Persisted, PeersSetup.Collections, PeersSetup.Resp,
            PeersSetup.Production, PeersSetup.ProductionJobs, PeersSetup.ProductionResp,
        ],
        (setup, folder, cancellation) => RedisPeer.StartAsync(
            program,
            RedisArguments,
            setup == PeersSetup.ProductionJobs ? setup with { Servers = 2 } : setup,
            awaitedReplicas: setup == PeersSetup.Replicated ? 1 : 0,
            folder,
            cancellation),
        UsesJit: false);

    private static string[] RedisArguments(IPEndPoint at, string folder, PeersSetup setup) =>
    [
        .. RedisServer.Arguments(at, folder), "--appendonly", setup.OnDisk ? "yes" : "no",
        "--appendfsync", setup.Durability == Durability.Persisted ? "always" : "everysec",
        "--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0",
        .. setup.Certificates?.RedisArguments(at.Port) ?? [],
    ];

    /// <summary>Gives Garnet enough memory for the data. On disk, it acknowledges a write after flushing its log.</summary>
    private static string[] GarnetArguments(IPEndPoint at, string folder, PeersSetup setup) =>
    [
        "--port", at.Port.ToString(CultureInfo.InvariantCulture), "--bind", at.Address.ToString(), "-m", "4g",
        "-i", GarnetIndexSize(setup.ExpectedKeys), "--checkpointdir", folder,
        .. setup.OnDisk ? (string[])["--aof", "--aof-commit-freq", "0", "--aof-commit-wait", "--device-type", "RandomAccess"] : [],
    ];

    /// <summary>Returns a power of two with at least 16 bytes for each key, at which a bucket of the index seldom overflows.</summary>
    private static string GarnetIndexSize(int keys) =>
        string.Create(CultureInfo.InvariantCulture, $"{BitOperations.RoundUpToPowerOf2(((uint)keys >> 16) + 1)}m");

    /// <summary>Garnet runs a script atomically only in transaction mode.</summary>
    private static string[] GarnetArgumentsWithLua(IPEndPoint at, string folder, PeersSetup setup) =>
        [.. GarnetArguments(at, folder, setup), "--lua", "--lua-transaction-mode"];
}
