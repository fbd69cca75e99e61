using System.Text.Json;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Runs <c>grid bench peers</c> once at a small scale with the real binary.</summary>
[Collection(FewProcesses.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class PeersBenchTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(4);

    [Fact]
    public async Task Bench_peers_measures_both_servers_in_the_same_row_and_leaves_nothing_behind()
    {
        Tool.Need("redis-server");
        using TemporaryDirectory home = new();
        string temporary = home.Sub("tmp");
        await using ChildProcess bench = ChildProcess.Start(
            GridBinary.Path,
            ["bench", "peers", "--rows", "replicated", "--peers", "grid,redis", "--rounds", "1", "--seconds", "0.2", "--warm-up", "0", "--keys", "1000", "--json"],
            home.Sub("bench"),

            // The silos inherit these settings, so a stall neither gets them declared dead nor drops their replicas, which writes need
            // here.
            new Dictionary<string, string> { ["TMPDIR"] = temporary, ["GRID__Grid__ProbesMissedMax"] = "10", ["GRID__Grid__ReplicaTimeoutMs"] = "20000" });
        int exitCode = await bench.ExitAsync(WaitLimit);
        JsonElement report = new CommandOutcome(exitCode, bench.Output, bench.Errors).Expect(0).Json;

        JsonElement row = Assert.Single(report.GetProperty("rows").EnumerateArray());
        JsonElement[] servers = [.. row.GetProperty("servers").EnumerateArray()];
        Assert.Equal(["grid", "redis"], servers.Select(static server => server.GetProperty("server").GetString()));
        Assert.All(servers, static server =>
        {
            foreach (string measured in (string[])["value", "p99Us", "serversUs", "clientUs"])
                Assert.True(server.GetProperty(measured).GetDouble() > 0, $"{measured} is nothing in {server}");
            Assert.Equal(0, server.GetProperty("failed").GetInt64());
        });
        double[] values = [.. servers.Select(static server => server.GetProperty("value").GetDouble())];
        Assert.Equal(values[0] / values[1], row.GetProperty("ratio").GetDouble(), tolerance: 0.001);
        Assert.Empty(Directory.EnumerateDirectories(temporary, "grid-bench-*"));
    }

    [Fact]
    public async Task Bench_peers_measures_the_Redis_port_and_an_embedded_silo()
    {
        Tool.Need("redis-server");
        using TemporaryDirectory home = new();
        string[] arguments = "bench peers --rows resp-get,embedded-get --peers grid --rounds 1 --seconds 0.2 --warm-up 0 --keys 1000 --json".Split(' ');
        await using ChildProcess bench = ChildProcess.Start(
            GridBinary.Path, arguments, home.Sub("bench"), new Dictionary<string, string> { ["TMPDIR"] = home.Sub("tmp") });
        int exitCode = await bench.ExitAsync(WaitLimit);
        JsonElement[] rows = [.. new CommandOutcome(exitCode, bench.Output, bench.Errors).Expect(0).Json.GetProperty("rows").EnumerateArray()];

        Assert.Equal(["resp-get", "embedded-get"], rows.Select(static row => row.GetProperty("row").GetString()));
        JsonElement[] servers = [.. rows.Select(static row => row.GetProperty("servers")[0])];
        Assert.All(servers, static server => Assert.True(server.GetProperty("value").GetDouble() > 0, $"{server}"));
        Assert.All(servers, static server => Assert.True(server.GetProperty("clientUs").GetDouble() > 0, $"{server}"));

        // An embedded silo has no process of its own.
        Assert.Equal([true, false], servers.Select(static server => server.GetProperty("serversUs").GetDouble() > 0));
    }
}
