using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Tests.Server;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests the options of <c>grid bench peers</c> and how it locates the servers.</summary>
public sealed class PeersOptionsTests
{
    [Theory]
    [InlineData(null, "grid,grid-embedded,grid-resp,grid-orleans,grid-grain,grid-in-memory,grid-external,redis,valkey,valkey-wait,garnet")]
    [InlineData("redis, grid", "grid,redis")]
    [InlineData("garnet", "garnet")]
    public void Names_choose_and_the_order_stays_that_of_the_table(string? names, string chosen) =>
        Assert.Equal(chosen, string.Join(',', BenchOptions.Choose("--peers", names, Peer.All, static peer => peer.Name).Select(static peer => peer.Name)));

    [Theory]
    [InlineData("get,putt", "--rows 'putt'")]
    [InlineData(",", "--rows ''")]
    public void An_unknown_name_is_reported_with_the_valid_names(string names, string reported)
    {
        CommandException wrong = Assert.Throws<CommandException>(() => BenchOptions.Choose("--rows", names, PeersRow.All, static row => row.Name));
        Assert.Equal(ExitCode.Usage, wrong.ExitCode);
        Assert.StartsWith($"{reported} is invalid; expected a comma-separated list of get, set, ", wrong.Message);
    }

    [Theory]
    [InlineData("--rounds 0", "--rounds must be between 1 and 100.")]
    [InlineData("--seconds 0.01", "--seconds must be between 0.1 and 3600.")]
    [InlineData("--warm-up -1", "--warm-up must be between 0 and 300.")]
    [InlineData("--keys 0", "--keys must be between 1 and 100000000.")]
    public void Numbers_have_their_ranges(string line, string reported)
    {
        StringWriter errors = new();
        Assert.False(CommandLines.TryParse(CommandTree.Create(), ["bench", "peers", .. line.Split(' ')], errors, out _));
        Assert.Contains(reported, errors.ToString());
    }

    [Fact]
    public void Rows_on_collections_run_only_if_they_are_named()
    {
        Assert.DoesNotContain(PeersRow.Choose(null), static row => row.Setup.HasCollections);
        Assert.Equal(PeersRow.All.Where(static row => row.Name == "get" || row.Setup.HasCollections), PeersRow.Choose("collections, get"));
    }

    [Theory]
    [InlineData("resp", 12, 0.6)]
    [InlineData("embedded,resp-get", 7, 0.6)]
    [InlineData("embedded,get", 7, 3)]
    public void Resp_and_embedded_rows_are_optional_and_shorter(string names, int rows, double seconds)
    {
        PeersOptions options = PeersOptions.For(PeersRow.Choose(names));
        Assert.Equal((rows, seconds), (options.Rows.Count, options.Duration.TotalSeconds));
        Assert.All(PeersRow.Choose(null), static row => Assert.Equal(PeersLoad.InProcess, row.Setup.Load));
    }

    [Fact]
    public void The_output_of_the_benchmark_tool_has_a_result_only_if_it_finished()
    {
        const string Header = """
            WARNING: Could not fetch server CONFIG
            "test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"
            """;
        const string Result = """
            "GET","80000.50","0.4","0.1","0.250","0.7","1.500","3.0"
            """;
        Assert.Equal((80_000.5, 250, 1500), RespBenchmarkDriver.Parse($"{Header}\n{Result}"));
        Assert.Null(RespBenchmarkDriver.Parse($"{Header}\nError from server: OOM"));
    }

    [Fact]
    public void Grid_appears_in_every_row() =>
        Assert.All(PeersRow.All, static row => Assert.Contains(row.Setup, Peer.All.Single(static peer => peer.Name == Peer.Ours).Setups));

    [Theory]
    [InlineData("production-set-50x1", "grid,grid-embedded,grid-resp,grid-orleans,grid-grain,redis,valkey,valkey-wait")]
    [InlineData("production-get-50x1", "grid,grid-embedded,grid-resp,grid-orleans,grid-grain,redis,valkey")]
    [InlineData("production-bullmq", "grid,redis,valkey")]
    public void Production_rows_compare_sets_with_and_without_WAIT(string name, string peers)
    {
        PeersRow row = PeersRow.Choose("production").Single(row => row.Name == name);
        Assert.Equal(peers, string.Join(',', Peer.All.Where(peer => peer.Supports(row)).Select(static peer => peer.Name)));
    }

    [Fact]
    public void Same_client_rows_use_the_benchmark_tool_with_TLS_and_are_not_production_rows()
    {
        IReadOnlyList<PeersRow> rows = PeersRow.Choose("same-client");
        Assert.Equal(["set", "set", "get", "get"], rows.Select(static row => row.Command));
        Assert.All(rows, static row => Assert.True(row.SupportsTls));
        Assert.Empty(rows.Intersect(PeersRow.Choose("production,resp")));
    }

    [Fact]
    public void A_variable_overrides_the_path_of_a_program()
    {
        const string Program = "some-server-of-a-test";
        Assert.Null(InstalledProgram.Find(Program));
        Environment.SetEnvironmentVariable("GRID_SOME_SERVER_OF_A_TEST", "/opt/it");
        try
        {
            Assert.Equal("/opt/it", InstalledProgram.Find(Program));
        }
        finally
        {
            Environment.SetEnvironmentVariable("GRID_SOME_SERVER_OF_A_TEST", null);
        }
    }

    [Fact]
    public void The_measured_CPU_time_of_a_process_matches_its_own()
    {
        TimeSpan slack = TimeSpan.FromMilliseconds(20);
        TimeSpan before = ProcessCpuTime.Of(Environment.ProcessId);
        TimeSpan own = Environment.CpuUsage.TotalTime;
        TimeSpan after = ProcessCpuTime.Of(Environment.ProcessId);
        Assert.InRange(own, before - slack, after + slack);
    }
}
