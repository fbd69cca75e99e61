using System.Text.Json;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Runs <c>grid bench steady</c> once at a small scale with the real binary.</summary>
[Collection(FewProcesses.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SteadyBenchTests
{
    [Fact]
    public async Task A_soak_with_TLS_has_a_row_for_each_interval_and_expires_keys()
    {
        Tool.Need("redis-server");
        using TemporaryDirectory home = new();
        string temporary = home.Sub("tmp");
        string[] arguments = "bench steady --peers grid,redis --tls --soak 6 --rates 500 --seconds 1 --warm-up 1 --keys 1000 --json".Split(' ');
        await using ChildProcess bench = ChildProcess.Start(
            GridBinary.Path, arguments, home.Sub("bench"), new Dictionary<string, string> { ["TMPDIR"] = temporary });
        int exitCode = await bench.ExitAsync(TimeSpan.FromMinutes(4));
        JsonElement report = new CommandOutcome(exitCode, bench.Output, bench.Errors).Expect(0).Json;

        JsonElement[][] servers = [.. report.GetProperty("rows").EnumerateArray().Chunk(6)];
        Assert.Equal(["grid", "redis"], servers.Select(static rows => rows[5].GetProperty("server").GetString()));
        Assert.All(servers, static rows =>
        {
            Assert.InRange(rows[5].GetProperty("calls").GetInt64(), 400, 600);
            Assert.InRange(rows[5].GetProperty("misses").GetInt64(), 1, 400);
            Assert.Equal(3, rows[5].GetProperty("residentBytes").GetArrayLength());
        });
        Assert.Empty(Directory.EnumerateDirectories(temporary, "grid-bench-*"));
    }
}
