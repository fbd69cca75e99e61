using Grid.Harness.Bench.Collections;
using Grid.Harness.Bench.Running;

namespace Grid.Harness.Bench.Peers;

/// <summary>A row of the report: one workload that runs against the same setup of every server.</summary>
/// <param name="Name">The name for <c>--rows</c>.</param>
/// <param name="What">The description in the report.</param>
/// <param name="Setup">The servers to start.</param>
/// <param name="Mix">The operations, or null to measure an idle server.</param>
/// <param name="Clients">The number of separate client instances.</param>
/// <param name="Outstanding">The maximum number of calls in flight per client.</param>
/// <param name="Figure">The figure to compare.</param>
internal sealed record PeersRow(
    string Name, string What, PeersSetup Setup, LoadMix? Mix, int Clients, int Outstanding, PeersFigure Figure = PeersFigure.Rate)
{
    /// <summary>All rows, in report order.</summary>
    public static IReadOnlyList<PeersRow> All { get; } =
    [
        new("get", "get, 1 x 256", PeersSetup.One, Gets, 1, 256),
        new("set", "set, 1 x 256", PeersSetup.One, Sets, 1, 256),
        new("get-10x25", "get, 10 x 25", PeersSetup.One, Gets, 10, 25),
        new("set-10x25", "set, 10 x 25", PeersSetup.One, Sets, 10, 25),
        new("get-50x4", "get, 50 x 4", PeersSetup.One, Gets, 50, 4),
        new("get-50x1", "get, 50 x 1", PeersSetup.One, Gets, 50, 1),
        new("get-many", "get-many of 100, 1 x 16", PeersSetup.One, GetManys, 1, 16),
        new("set-many", "set-many of 100, 1 x 16", PeersSetup.One, SetManys, 1, 16),
        new("set-many-random", "set-many of 100 random keys, 1 x 16", PeersSetup.One, SetManys, 1, 16) { ScattersKeys = true },
        new("get-one", "get, one at a time, p50", PeersSetup.One, Gets, 1, 1, PeersFigure.Latency),
        new("set-one", "set, one at a time, p50", PeersSetup.One, Sets, 1, 1, PeersFigure.Latency),
        new("get-steady", "get, 20 clients at 10,000 calls/s, p99", PeersSetup.One, Gets, 20, 10, PeersFigure.TailLatency)
        {
            CallsPerSecond = 10_000,
        },
        new("idle", "idle CPU, one server", PeersSetup.One, null, 1, 0, PeersFigure.Idle),
        new("idle-three", "idle CPU, one of three", PeersSetup.Three, null, 1, 0, PeersFigure.Idle),
        new("replicated", "replicated set, 1 x 256", PeersSetup.Replicated, Sets, 1, 256),
        new("replicated-10x25", "replicated set, 10 x 25", PeersSetup.Replicated, Sets, 10, 25),
        new("replicated-50x1", "replicated set, 50 x 1", PeersSetup.Replicated, Sets, 50, 1),
        new("replicated-many", "replicated set-many of 100, 1 x 16", PeersSetup.Replicated, SetManys, 1, 16),
        new("replicated-one", "replicated set, one at a time, p50", PeersSetup.Replicated, Sets, 1, 1, PeersFigure.Latency),
        new("replicated-disk", "replicated set with a data directory, 1 x 256", PeersSetup.ReplicatedOnDisk, Sets, 1, 256),
        new("persisted", "persisted set, 1 x 256", PeersSetup.Persisted, Sets, 1, 256),
        new("persisted-many", "persisted set-many of 100, 1 x 16", PeersSetup.Persisted, SetManys, 1, 16),
        .. OnCollections("hash-set", "hash set", CollectionWorkload.HashSet),
        .. OnCollections("hash-get", "hash get", CollectionWorkload.HashGet),
        .. OnCollections("list", "list push and pop", CollectionWorkload.ListPushPop),
        .. OnCollections("set-add", "set add", CollectionWorkload.SetAdd),
        .. OnCollections("sorted-add", "sorted set add", CollectionWorkload.SortedSetAdd),
        .. OnCollections("sorted-rank", "sorted set rank", CollectionWorkload.SortedSetRank),
        .. OnCollections("sorted-range", "sorted set range of 10", CollectionWorkload.SortedSetRange),
        .. OnCollections("transfer", "transfer by procedure or Lua", CollectionWorkload.Transfer),
        .. ((string[])["get", "set", "lpush", "hset", "zadd"]).SelectMany(static command => (PeersRow[])
        [
            OnRespPort($"resp-{command}", command, PeersSetup.Resp, pipeline: 1),
            OnRespPort($"resp-{command}-50x16", command, PeersSetup.Resp, pipeline: 16),
        ]),
        OnRespPort("resp-get-three", "get", PeersSetup.RespThree, pipeline: 16),
        OnRespPort("resp-set-three", "set", PeersSetup.RespThree, pipeline: 16),
        new("embedded-get", "embedded get, 1 x 256", PeersSetup.Embedded, Gets, 1, 256),
        new("embedded-set", "embedded set, 1 x 256", PeersSetup.Embedded, Sets, 1, 256),
        new("embedded-get-1x1", "embedded get, 1 x 1", PeersSetup.Embedded, Gets, 1, 1),
        new("embedded-set-1x1", "embedded set, 1 x 1", PeersSetup.Embedded, Sets, 1, 1),
        new("embedded-get-three", "embedded get, three silos, 3 x 256", PeersSetup.EmbeddedThree, Gets, 3, 256),
        new("embedded-set-three", "embedded replicated set, three silos, 3 x 256", PeersSetup.EmbeddedThree, Sets, 3, 256),
        InProduction("set", Sets, 1, 1),
        InProduction("set", Sets, 50, 1),
        InProduction("set", Sets, 10, 25),
        InProduction("set", Sets, 1, 256),
        InProduction("get", Gets, 1, 1),
        InProduction("get", Gets, 50, 1),
        InProduction("get", Gets, 10, 25),
        new("production-bullmq", "three copies, BullMQ jobs", PeersSetup.ProductionJobs, Sets, 1, 10),
        WithSameClient("set", pipeline: 1),
        WithSameClient("set", pipeline: 25),
        WithSameClient("get", pipeline: 1),
        WithSameClient("get", pipeline: 25),
    ];

    /// <summary>The rows that run unless others are named.</summary>
    public static IReadOnlyList<PeersRow> Default { get; } = [.. All.Where(static row => row.Group is null)];

    /// <summary>The name for <c>--rows</c> that selects this row and similar ones, or null for a default row.</summary>
    public string? Group => Setup switch
    {
        { IsProduction: true, Load: PeersLoad.RespBenchmark } => "same-client",
        { IsProduction: true } => "production",
        { HasCollections: true } => "collections",
        { Load: PeersLoad.RespBenchmark } => "resp",
        { Load: PeersLoad.Applications } => "embedded",
        _ => null,
    };

    /// <summary>The test of <c>valkey-benchmark</c>, which replaces <see cref="Mix"/>, or null for a row with .NET clients.</summary>
    public string? Command { get; init; }

    /// <summary>The size of the values of <see cref="Command"/>, in bytes. Default: 3, as in the tool.</summary>
    public int CommandValueBytes { get; init; } = 3;

    /// <summary>Whether the row's clients can connect with TLS.</summary>
    public bool SupportsTls => Setup == PeersSetup.Production || Setup == PeersSetup.ProductionResp;

    /// <summary>The operation on collections, which replaces <see cref="Mix"/>, or null for a row on strings.</summary>
    public CollectionWorkload? Workload { get; init; }

    /// <summary>The fixed rate of all clients together, or 0 for as many calls as possible.</summary>
    public int CallsPerSecond { get; init; }

    /// <inheritdoc cref="LoadBenchOptions.ScattersKeys"/>
    public bool ScattersKeys { get; init; }

    /// <summary>Whether the row's calls are sets of single keys.</summary>
    public bool IsSet => Mix == Sets;

    /// <summary>Whether a higher figure is better.</summary>
    public bool MoreIsBetter => Figure == PeersFigure.Rate;

    /// <summary>The unit of the figure.</summary>
    public string Unit => Figure switch
    {
        PeersFigure.Rate => "operations/s",
        PeersFigure.Idle => "ms/s",
        _ => "us",
    };

    private static LoadMix Gets => new(100, 0);

    private static LoadMix Sets => new(0, 100);

    private static LoadMix GetManys => new(0, 0, GetMany: 100);

    private static LoadMix SetManys => new(0, 0, SetMany: 100);

    /// <summary>Returns the rows that the value of <c>--rows</c> selects. A <see cref="Group"/> stands for all its rows.</summary>
    /// <exception cref="Server.CommandException">A name is unknown, or the list is empty.</exception>
    public static IReadOnlyList<PeersRow> Choose(string? names)
    {
        if (names is null)
            return Default;
        IEnumerable<string> expanded = names.Split(',', StringSplitOptions.TrimEntries)
            .SelectMany(static name => All.Where(row => row.Group == name).Select(static row => row.Name).DefaultIfEmpty(name));
        return BenchOptions.Choose("--rows", string.Join(',', expanded), All, static row => row.Name);
    }

    private static PeersRow InProduction(string call, LoadMix mix, int clients, int outstanding) => new(
        $"production-{call}-{clients}x{outstanding}",
        $"three copies, {call}, {clients} x {outstanding}",
        PeersSetup.Production,
        mix,
        clients,
        outstanding);

    private static PeersRow WithSameClient(string command, int pipeline)
    {
        string what = $"three copies, {command.ToUpperInvariant()}, 10 x {pipeline}";
        return new($"same-client-{command}-10x{pipeline}", what, PeersSetup.ProductionResp, Gets, 10, pipeline)
        {
            Command = command,
            CommandValueBytes = 100,
        };
    }

    private static PeersRow OnRespPort(string name, string command, PeersSetup setup, int pipeline)
    {
        string what = $"Redis port {command.ToUpperInvariant()}, {(setup.Servers > 1 ? "one of three silos, " : "")}50 x {pipeline}";
        return new(name, what, setup, Gets, 50, pipeline) { Command = command };
    }

    private static PeersRow[] OnCollections(string name, string what, CollectionWorkload workload) =>
    [
        new(name, $"{what}, 1 x 256", PeersSetup.Collections, Gets, 1, 256) { Workload = workload },
        new($"{name}-10x25", $"{what}, 10 x 25", PeersSetup.Collections, Gets, 10, 25) { Workload = workload },
    ];
}

/// <summary>The figure that a row compares.</summary>
internal enum PeersFigure
{
    /// <summary>Operations per second.</summary>
    Rate,

    /// <summary>The p50 call latency, in microseconds.</summary>
    Latency,

    /// <summary>The p99 call latency, in microseconds.</summary>
    TailLatency,

    /// <summary>The CPU time of one server process per second, in milliseconds.</summary>
    Idle,
}
