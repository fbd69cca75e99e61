using System.Text.Json;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Runs <c>grid bench memory</c> once at a small scale with the real binary.</summary>
[Collection(FewProcesses.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class MemoryBenchTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(4);

    [Fact]
    public async Task Bench_memory_measures_the_growth_of_both_servers_and_leaves_nothing_behind()
    {
        Tool.Need("redis-server");
        using TemporaryDirectory home = new();
        string temporary = home.Sub("tmp");
        string[] arguments = "bench memory --types string --sizes 1000 --peers grid,redis --megabytes 200 --settle 2 --json".Split(' ');
        await using ChildProcess bench = ChildProcess.Start(
            GridBinary.Path, arguments, home.Sub("bench"), new Dictionary<string, string> { ["TMPDIR"] = temporary });
        int exitCode = await bench.ExitAsync(WaitLimit);
        JsonElement report = new CommandOutcome(exitCode, bench.Output, bench.Errors).Expect(0).Json;

        JsonElement row = Assert.Single(report.GetProperty("rows").EnumerateArray());
        JsonElement[] servers = [.. row.GetProperty("servers").EnumerateArray()];
        Assert.Equal(["grid", "redis"], servers.Select(static server => server.GetProperty("server").GetString()));

        // The range is wide, because a silo's other memory can grow or shrink meanwhile.
        double[] growth = [.. servers.Select(static server => server.GetProperty("residentBytesPerKey").GetDouble())];
        Assert.All(growth, static bytes => Assert.InRange(bytes, 400, 3000));
        Assert.Equal(growth[0] / growth[1], row.GetProperty("ratio").GetDouble(), tolerance: 0.001);
        Assert.Empty(Directory.EnumerateDirectories(temporary, "grid-bench-*"));
    }
}
