using System.Globalization;
using System.Text;
using System.Text.Json;
using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// Runs each benchmark command once at a small scale with the real binary, and checks that it completes with plausible results.
/// </summary>
[Collection(FewProcesses.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class BenchTests(OneSilo shared)
{
    private const int SyncedShards = 16;
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(4);

    /// <summary>The timed measurements of the storage benchmark, in order.</summary>
    private static readonly string[] StorageRates =
    [
        "set, new keys (growth included)",
        "get, random",
        "set, random overwrite",
        "get, key that is not there",
        "get, random, batches of 32",
        "set, random overwrite, batches of 32",
        "get by another thread's way, random",
        "snapshot scan, beside writes",
        "set, beside a snapshot",
        "set, sizes changing at random",
        "set, all values going to half the size",
        "set, all values going to one and a half times the size",
        "load in hash order",
    ];

    [Fact]
    public async Task Bench_restart_recovers_all_data_from_disk_and_reports_the_time()
    {
        JsonElement report = await RunAsync(["bench", "restart", "--data", "S", "--scale", "0.001", "--rounds", "1", .. RedisServer.IsInstalled ? [] : (string[])["--no-redis"]]);
        Assert.Equal(8000, report.GetProperty("records").GetInt64());
        JsonElement[] servers = [.. report.GetProperty("servers").EnumerateArray()];
        Assert.Equal(RedisServer.IsInstalled ? 3 : 1, servers.Length);
        Assert.All(servers, static server =>
        {
            Assert.InRange(server.GetProperty("median").GetProperty("first").GetDouble(), 0.001, server.GetProperty("median").GetProperty("all").GetDouble());
            Assert.InRange(server.GetProperty("diskBytes").GetInt64(), 100_000, long.MaxValue);
        });
    }

    [Fact]
    public async Task Bench_restart_of_several_silos_reports_the_network_traffic()
    {
        JsonElement report = await RunAsync(["bench", "restart", "--data", "S", "--scale", "0.001", "--silos", "2", "--set", "Grid:ProbesMissedMax=10"]);
        Assert.Equal(2, report.GetProperty("silos").GetArrayLength());
        Assert.InRange(report.GetProperty("networkShare").GetDouble(), 0.0001, double.MaxValue);
    }

    [Fact]
    public async Task Bench_queries_gets_the_same_results_as_PostgreSQL()
    {
        Tool.Need("initdb");

        // PostgreSQL's user cannot enter a test's private directory.
        string[] arguments = ["bench", "queries", "--orders", "2000", "--silos", "1", "-c", "2", "--rounds", "1", "-t", "0.1", "--warm-up", "0"];
        await using ChildProcess bench = ChildProcess.Start(GridBinary.Path, [.. arguments, "--json"], Path.GetTempPath());
        JsonElement report = new CommandOutcome(await bench.ExitAsync(WaitLimit), bench.Output, bench.Errors).Expect(0).Json;
        JsonElement[] rows = [.. report.GetProperty("rows").EnumerateArray()];
        Assert.Equal(["equality", "top", "aggregate"], rows.Select(static row => row.GetProperty("name").GetString()));
        Assert.All(rows, static row => Assert.InRange(row.GetProperty("ratio").GetDouble(), double.Epsilon, double.MaxValue));
    }

    [Fact]
    public async Task Bench_transactions_verifies_the_balances_of_Grid_and_PostgreSQL()
    {
        Tool.Need("initdb");
        string[] arguments = ["--accounts", "1000", "--silos", "1", "--row", "hot", "-c", "2", "--rounds", "1", "-t", "0.1", "--warm-up", "0"];
        await using ChildProcess bench = ChildProcess.Start(GridBinary.Path, ["bench", "transactions", .. arguments, "--no-orleans", "--json"], Path.GetTempPath());
        JsonElement report = new CommandOutcome(await bench.ExitAsync(WaitLimit), bench.Output, bench.Errors).Expect(0).Json;
        JsonElement[] results = [.. report.GetProperty("rows")[0].GetProperty("results").EnumerateArray()];
        Assert.Equal(["grid", "postgresql"], results.Select(static one => one.GetProperty("name").GetString()));
        Assert.All(results, static one => Positive(one, "perSecond"));
    }

    [Theory]
    [InlineData("Lz4", 0.3, 0.7)]
    [InlineData("None", 1.0, 1.1)]
    public async Task Bench_sync_starts_a_replica_and_reports_the_transferred_bytes(string compression, double leastRatio, double mostRatio)
    {
        bool redis = compression == "Lz4" && RedisServer.IsInstalled;

        // These times exceed a starved machine's stalls. Otherwise there may be no write before a sync, snapshots may be sent before the
        // benchmark counts them, and a silent replica may get a second one.
        string[] longTimeout = ["--before", "3", "--set", "Grid:SyncWindowMs=3000", "--set", "Grid:ProbesMissedMax=10", "--set", "Grid:ReplicaTimeoutMs=20000"];
        JsonElement report = await RunAsync(["bench", "sync", "--data", "J", "--scale", "0.002", "--rounds", "1", "--foreground", "200", "--compression", compression, "--set", $"Grid:ShardCount={SyncedShards}", "--port", Ports.Row(6)[0].ToString(CultureInfo.InvariantCulture), .. longTimeout, .. redis ? [] : (string[])["--no-redis"]]);
        Assert.Equal((2000, compression, true), (report.GetProperty("records").GetInt64(), report.GetProperty("compression").GetString(), report.GetProperty("copiesEqual").GetBoolean()));
        long dataBytes = report.GetProperty("dataBytes").GetInt64();
        Assert.InRange(dataBytes, 1_500_000, 3_000_000);
        Positive(report, "loadSeconds");
        JsonElement joined = report.GetProperty("joined"), dropped = Assert.Single(report.GetProperty("grid").EnumerateArray());
        foreach (JsonElement round in (JsonElement[])[joined, dropped])
        {
            Positive(round, "seconds");
            JsonElement before = round.GetProperty("before"), primary = round.GetProperty("primary");
            foreach (string measured in (string[])["writes", "perSecond", "p50Ms"])
                Positive(before, measured);
            Rise(before, "p50Ms", "p99Ms", "maxMs");
            Assert.Equal((0, 0), (before.GetProperty("failed").GetInt64(), round.GetProperty("during").GetProperty("failed").GetInt64()));
            foreach (JsonElement silo in (JsonElement[])[primary, round.GetProperty("replica")])
            {
                Positive(silo, "cpuMs");
                Positive(silo, "residentPeakBytes");
            }

            Assert.Equal(SyncedShards, primary.GetProperty("snapshots").GetInt64());
            Assert.Equal(2000, primary.GetProperty("entries").GetInt64());
            Assert.InRange(primary.GetProperty("rawBytes").GetInt64(), dataBytes, 2 * dataBytes);
            double ratio = primary.GetProperty("wireBytes").GetDouble() / primary.GetProperty("rawBytes").GetDouble();
            Assert.True(ratio >= leastRatio && ratio <= mostRatio, $"{ratio} of the bytes travelled:\n{round}");
        }

        if (redis)
        {
            Assert.Equal(Positive(dropped, "seconds") / Positive(report.GetProperty("redis"), "seconds"), Positive(report, "ratio"), tolerance: 0.001);
            Assert.Equal(Positive(joined, "seconds") / Positive(report.GetProperty("redis"), "seconds"), Positive(report, "joinedRatio"), tolerance: 0.001);
        }
        else
        {
            Assert.False(report.TryGetProperty("redis", out _));
        }
    }

    [Fact]
    public async Task Bench_sync_measures_a_cohort_with_TLS_and_a_disk_and_the_mutations_between_zones()
    {
        string arguments = "bench sync --data J --scale 0.002 --rounds 1 --foreground 200 --before 3 --replicas 2 --tls --disk --zones "
            + $"--port {Ports.Row(9)[0]} --set Grid:ShardCount=2 --set Grid:ProbesMissedMax=10 --set Grid:ReplicaTimeoutMs=20000";

        JsonElement report = await RunAsync([.. arguments.Split(' '), .. RedisServer.IsInstalled ? [] : (string[])["--no-redis"]]);

        Assert.True(report.GetProperty("copiesEqual").GetBoolean());
        JsonElement writes = report.GetProperty("median").GetProperty("replicated");
        Assert.InRange(Positive(writes, "wireBytes") / Positive(writes, "rawBytes"), 0.3, 0.7);
        if (RedisServer.IsInstalled)
            Positive(report, "ratio");
    }

    [Fact]
    public async Task Bench_streams_sends_through_both_providers_and_the_grids_loses_nothing()
    {
        JsonElement report = await RunAsync("bench", "streams", "--seconds", "0.1", "--size", "65536");
        foreach (string provider in (string[])["grid", "memory"])
        {
            JsonElement one = report.GetProperty(provider);
            Assert.Equal(provider, one.GetProperty("provider").GetString());
            JsonElement[] throughputs = [.. one.GetProperty("throughputs").EnumerateArray()], latencies = [.. one.GetProperty("latencies").EnumerateArray()];
            Assert.Equal([65_536, 100], throughputs.Select(static item => item.GetProperty("itemBytes").GetInt32()));
            Assert.All(throughputs, static item =>
            {
                foreach (string measured in (string[])["sent", "received", "seconds", "itemsPerSecond", "megabytesPerSecond"])
                    Positive(item, measured);
            });
            Assert.Equal([200, 5000], latencies.Select(static rate => rate.GetProperty("itemsPerSecond").GetInt32()));
            Assert.All(latencies, static rate =>
            {
                Positive(rate, "samples");
                Positive(rate, "p50Ms");
                Rise(rate, "p50Ms", "p99Ms");
            });
        }

        Assert.All(
            report.GetProperty("grid").GetProperty("throughputs").EnumerateArray(),
            static item => Assert.Equal(item.GetProperty("sent").GetInt64(), item.GetProperty("received").GetInt64()));
    }

    [Fact]
    public async Task Bench_local_reads_from_the_silos_own_copies()
    {
        JsonElement results = await RunAsync("bench", "local", "--keys", "1000", "--size", "16", "--threads", "2", "--seconds", "0.1", "--port", Ports.Row(2)[0].ToString(CultureInfo.InvariantCulture));
        Assert.Equal(["get", "get into a writer", "exists", "get, typed", "get-many of 100"], results.EnumerateArray().Select(static result => result.GetProperty("kind").GetString()));
        Assert.All(results.EnumerateArray(), static result =>
        {
            Positive(result, "readsPerSecond");
            Assert.InRange(Positive(result, "localShare"), 0, 1);
        });
        Assert.Contains(results.EnumerateArray(), static result => result.GetProperty("localShare").GetDouble() > 0.5);
    }

    [Fact]
    public async Task Bench_storage_measures_the_engine_alone()
    {
        JsonElement results = await RunAsync("bench", "storage", "--entries", "5000", "--operations", "5000", "--rounds", "1");
        Assert.Equal(StorageRates, Named("M/s").Select(static rate => rate.GetProperty("name").GetString()));
        Assert.All(Named("M/s"), static rate =>
        {
            Positive(rate, "median");
            Rise(rate, "median", "best");
        });
        Assert.All(Named("B").Where(static size => !size.GetProperty("name").GetString()!.EndsWith("process", StringComparison.Ordinal)), static size => Positive(size, "median"));
        Assert.Equal(12, Named("B").Count());

        // CPU time and interruptions may be zero in such a short run.
        IEnumerable<JsonElement> Named(string unit) =>
            results.EnumerateArray().Where(result => result.GetProperty("unit").GetString() == unit && !result.GetProperty("name").GetString()!.StartsWith(' '));
    }

    [Fact]
    public async Task Bench_makes_every_kind_of_load_on_a_cluster()
    {
        GridProcesses cluster = await shared.StartedAsync();
        string[] bench = ["bench", "--mix", "get=30,set=30,cas=10,incr=10,del=10,mget=5,mset=5", "--keys", "500", "--size", "10-200", "--outstanding", "4", "--seconds", "0.5", "--warm-up", "0.1"];
        JsonElement result = (await cluster.RunAsync([.. bench, "--json"])).Expect(0).Json;
        Assert.InRange(Positive(result, "seconds"), 0.45, 60);
        Assert.Equal(Positive(result, "operations") / Positive(result, "seconds"), Positive(result, "operationsPerSecond"), tolerance: 1);
        Positive(result, "preloadSeconds");
        Rise(result, "calls", "operations");
        Positive(result, "p50Us");
        Rise(result, "p50Us", "p99Us", "p999Us", "maxUs");
        Assert.Empty(result.GetProperty("errors").EnumerateObject());

        // Check that the load ran with more than one kind of operation.
        IKeyspace keyspace = cluster.Grid.GetKeyspace("bench");
        ReadOnlyMemory<byte>[] counters = [.. Enumerable.Range(0, 1000).Select(static i => (ReadOnlyMemory<byte>)Encoding.ASCII.GetBytes($"counter:{i}"))];
        Assert.Contains(await keyspace.GetManyAsync(counters, cancellationToken: TestContext.Current.CancellationToken), static value => value is not null);
        Assert.NotEqual(0, (await keyspace.GetStatisticsAsync(cancellationToken: TestContext.Current.CancellationToken)).Entries);

        string shown = (await cluster.RunAsync([.. bench, "--no-preload"])).Expect(0).Output;
        Assert.Matches(@"operations/s +[1-9][\s\S]+ p50 +[0-9.,]+ us[\s\S]+ max +[0-9.,]+ us", shown);
    }

    [Fact]
    public async Task Chaos_measure_hands_a_shard_over_and_loses_nothing()
    {
        JsonElement times = Assert.Single((await RunAsync("chaos", "measure", "--what", "handover", "--runs", "1", "--shards", "4", "--set", "Grid:ProbesMissedMax=10")).EnumerateArray());
        Assert.StartsWith("handover", times.GetProperty("what").GetString(), StringComparison.Ordinal);
        Positive(times, "everyKeyWritableMs");
        Positive(times, "longestMs");
        Assert.Equal(0, times.GetProperty("lost").GetInt64());

        // Writes use the default timeout of 5 s. If the machine stalls for longer, that timeout is the only allowed failure.
        Assert.All(times.GetProperty("failures").EnumerateArray(), static failure => Assert.Matches("^Grid(Timeout|Indeterminate)Exception: ", failure.GetString()));
    }

    /// <summary>Returns a measurement, asserting that it is positive and finite.</summary>
    private static double Positive(JsonElement of, string name)
    {
        JsonElement value = of.GetProperty(name);
        Assert.True(value.ValueKind == JsonValueKind.Number && value.GetDouble() > 0, $"{name} is {value} in {of}");
        return value.GetDouble();
    }

    /// <summary>Asserts that the values are nondecreasing.</summary>
    private static void Rise(JsonElement of, params string[] names)
    {
        foreach ((string less, string more) in names.Zip(names.Skip(1)))
            Assert.True(of.GetProperty(less).GetDouble() <= of.GetProperty(more).GetDouble(), $"{less} is more than {more} in {of}");
    }

    private static Task<JsonElement> RunAsync(params string[] arguments) => RunToEndAsync([.. arguments, "--json"]);

    private static async Task<JsonElement> RunToEndAsync(string[] arguments)
    {
        using TemporaryDirectory home = new();
        string temporary = home.Sub("tmp");
        await using ChildProcess bench = ChildProcess.Start(GridBinary.Path, arguments, home.Sub("bench"), new Dictionary<string, string> { ["TMPDIR"] = temporary });
        int exitCode = await bench.ExitAsync(WaitLimit);
        CommandOutcome outcome = new CommandOutcome(exitCode, bench.Output, bench.Errors).Expect(0);
        Assert.Empty(Directory.EnumerateDirectories(temporary, "grid-chaos-*"));
        return outcome.Json;
    }
}
