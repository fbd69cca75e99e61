using Grid.Client;

namespace Grid.Harness.Bench.Peers;

/// <summary>A server topology. Rows with the same setup share their server processes.</summary>
/// <param name="Servers">The number of processes.</param>
/// <param name="OnDisk">Whether the servers also store their data on disk.</param>
/// <param name="Durability">The guarantee that an acknowledged write has.</param>
internal sealed record PeersSetup(int Servers, bool OnDisk, Durability Durability)
{
    /// <summary>One in-memory server.</summary>
    public static PeersSetup One { get; } = new(1, false, Durability.Replicated);

    /// <summary>Like <see cref="One"/>, but loaded with collections instead of strings.</summary>
    public static PeersSetup Collections { get; } = One with { HasCollections = true };

    /// <summary>Two in-memory servers. A write is acknowledged after the replica has it.</summary>
    public static PeersSetup Replicated { get; } = new(2, false, Durability.Replicated);

    /// <summary>Like <see cref="Replicated"/>, but both servers also write to disk in the background.</summary>
    public static PeersSetup ReplicatedOnDisk { get; } = new(2, true, Durability.Replicated);

    /// <summary>One server. A write is acknowledged after it is flushed to disk.</summary>
    public static PeersSetup Persisted { get; } = new(1, true, Durability.Persisted);

    /// <summary>Three in-memory servers.</summary>
    public static PeersSetup Three { get; } = new(3, false, Durability.Replicated);

    /// <summary>One in-memory server that is called through its Redis port.</summary>
    public static PeersSetup Resp { get; } = One with { Load = PeersLoad.RespBenchmark };

    /// <summary>Three in-memory servers that are called through the Redis port of the first.</summary>
    public static PeersSetup RespThree { get; } = Three with { Load = PeersLoad.RespBenchmark };

    /// <summary>One application and one silo.</summary>
    public static PeersSetup Embedded { get; } = One with { Load = PeersLoad.Applications };

    /// <summary>Three instances of an application, and three silos.</summary>
    public static PeersSetup EmbeddedThree { get; } = Three with { Load = PeersLoad.Applications };

    /// <summary>
    /// Three servers that each have all data, in memory and on disk. Grid runs with its <c>Production</c> profile, and acknowledges a write
    /// after both replicas have it.
    /// </summary>
    public static PeersSetup Production { get; } = new(3, true, Durability.Replicated) { IsProduction = true };

    /// <summary>Like <see cref="Production"/>, but BullMQ calls the Redis port of the first server. A Redis server has one replica.</summary>
    public static PeersSetup ProductionJobs { get; } = Production with { Load = PeersLoad.BullMq };

    /// <summary>Like <see cref="Production"/>, but <c>valkey-benchmark</c> calls the Redis port of the first server.</summary>
    public static PeersSetup ProductionResp { get; } = Production with { Load = PeersLoad.RespBenchmark };

    /// <summary>Whether this is <see cref="Production"/> or one of its variants.</summary>
    public bool IsProduction { get; init; }

    /// <summary>The certificates with which clients and replicas connect, or null for no TLS.</summary>
    public BenchCertificates? Certificates { get; init; }

    /// <summary>The source of the load.</summary>
    public PeersLoad Load { get; init; }

    /// <summary>Whether the servers hold collections and can run the transfer procedure or script.</summary>
    public bool HasCollections { get; init; }

    /// <summary>Further settings of the silos, which override those of the topology.</summary>
    public (string Key, object Value)[] SiloSettings { get; init; } = [];

    /// <inheritdoc cref="ServedSilos.Executable"/>
    public string? GridExecutable { get; init; }

    /// <summary>The number of keys for which a server with an index of a fixed size is configured. Default: 16 million.</summary>
    public int ExpectedKeys { get; init; } = 16_000_000;
}

/// <summary>The source of a setup's load.</summary>
internal enum PeersLoad
{
    /// <summary>.NET clients in the benchmark's process; see <see cref="InProcessDriver"/>.</summary>
    InProcess,

    /// <summary>The benchmark tool of Valkey or Redis; see <see cref="RespBenchmarkDriver"/>.</summary>
    RespBenchmark,

    /// <summary>One application process for each silo; see <see cref="ApplicationDriver"/>.</summary>
    Applications,

    /// <summary>A Node.js process with a job queue; see <see cref="BullMqDriver"/>.</summary>
    BullMq,
}
