using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Tests a server whose data directory has no metadata, because its cluster used <c>Development</c>.</summary>
[Collection(FewProcesses.Name)]
public sealed class DevelopmentPeerTests : IDisposable
{
    private const string Development = "--Clustering:Provider=Development";

    private readonly TemporaryDirectory _home = new();
    private readonly int[] _ports = Ports.Free(4);

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task The_first_silo_does_not_resume_alone_after_a_silo_with_another_directory_has_joined()
    {
        await using (ChildProcess first = await StartAsync(0, Development))
        {
            await UntilPrintedAsync(first, "is ready with");
            await using ChildProcess second = await StartAsync(2, Development, "--first", $"127.0.0.1:{_ports[0]}");
            await UntilPrintedAsync(second, "is ready with");
            second.Terminate();
            await second.ExitAsync(Until.Limit);
            first.Terminate();
            Assert.Equal(ExitCode.Done, await first.ExitAsync(Until.Limit));
        }

        await using ChildProcess restarted = await StartAsync(0);

        await UntilPrintedAsync(restarted, "accept-loss");
        Assert.DoesNotContain("rebuilt it from the copies", restarted.Output, StringComparison.Ordinal);
    }

    private static Task UntilPrintedAsync(ChildProcess silo, string text) =>
        Until.TrueAsync(() => silo.Output.Contains(text, StringComparison.Ordinal), () => silo.Output + silo.Errors);

    private async Task<ChildProcess> StartAsync(int port, params string[] arguments)
    {
        string folder = _home.Sub($"silo{port}");
        string settings = $$"""
            {
              "Silo": { "SiloPort": {{_ports[port]}}, "GatewayPort": {{_ports[port + 1]}}, "HttpPort": 0 },
              "Grid": { "DataDirectory": "data", "ShardCount": 2 }
            }
            """;
        await File.WriteAllTextAsync(Path.Combine(folder, "silo.json"), settings, TestContext.Current.CancellationToken);
        return ChildProcess.Start(GridBinary.Path, ["serve", GridProcesses.NoFreezes, .. arguments], folder);
    }
}
