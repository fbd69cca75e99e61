using System.Globalization;
using System.Net;
using Grid.Cluster.Tests.Deploy;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Tests what a first-time user of the binary sees and tries.</summary>
[Collection(FewProcesses.Name)]
public sealed class FirstHourTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(60);

    /// <summary>The extra messages that a silo may log on a starved machine, about stalls, timeouts and waits.</summary>
    private static readonly string[] OfStarvedMachines =
    [
        "This silo stalled for",
        "but the cluster is not ready yet",
        "did not respond to an operator's query",
        "longer than expected",
        "which is longer than",
        "Thread Pool",
        "Runtime Platform stalled",
        "check thread has not completed",
        "local health is degraded",
    ];

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_silo_prints_usage_once_and_errors_explain_the_problem()
    {
        using TemporaryDirectory home = new();
        string folder = home.Sub("grid");
        int[] ports = Ports.Free(4);
        File.WriteAllText(
            Path.Combine(folder, "silo.json"),
            string.Create(CultureInfo.InvariantCulture, $$"""{ "Silo": { "SiloPort": {{ports[0]}}, "GatewayPort": {{ports[1]}}, "HttpPort": {{ports[2]}} }, "Grid": { "ShardCount": 16 } }"""));
        await using ChildProcess silo = ChildProcess.Start(GridBinary.Path, ["serve"], folder);
        await ManifestSilo.UntilAsync($"http://127.0.0.1:{ports[2]}/healthz/ready", HttpStatusCode.OK, silo);
        await Until.TrueAsync(() => silo.Output.Contains("Warning     ", StringComparison.Ordinal), () => $"no banner has come:\n{silo.Output}{silo.Errors}");
        string[] printed = [.. silo.Output.Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries)
            .Where(static line => !OfStarvedMachines.Any(failureReason => line.Contains(failureReason, StringComparison.Ordinal)))];
        Assert.True(printed.Length <= 8, silo.Output);

        string command = printed.Single(static line => line.StartsWith("  Try ", StringComparison.Ordinal))["  Try ".Length..].Trim();
        Assert.Contains("OK", (await ShellAsync(folder, $"{command} --timeout 50")).Expect(0).Output, StringComparison.Ordinal);
        Assert.Equal("world", (await ShellAsync(folder, $"'{GridBinary.Path}' get hello --cluster grid --timeout 50")).Expect(0).Output.Trim());

        // This command searches for a silo until its timeout, concurrently with the rest of the test. On a busy machine its first message
        // takes seconds.
        Task<CommandOutcome> alone = ShellAsync(folder, $"'{GridBinary.Path}' get hello -g 127.0.0.1:{ports[3]} --timeout 20");

        // Closing the output pipe ends the command, even if it has nothing to write.
        await ShellAsync(folder, $"'{GridBinary.Path}' status --watch | head -1");
        await ShellAsync(folder, $"'{GridBinary.Path}' events --follow | head -1");
        Assert.Equal("141", (await ShellAsync(folder, $"{{ '{GridBinary.Path}' status --watch --json --timeout 50; echo $? >&2; }} | head -1 > /dev/null")).Errors.Trim());

        CommandOutcome second = (await ShellAsync(folder, $"'{GridBinary.Path}' serve")).Expect(ExitCode.Failed);
        Assert.Contains($"port {ports[0]} of 127.0.0.1 (Silo:SiloPort) is in use by another process, and so is port {ports[1]} of 127.0.0.1 (Silo:GatewayPort), port {ports[2]} of 127.0.0.1 (Silo:HttpPort).", second.Errors, StringComparison.Ordinal);
        CommandOutcome nobody = (await alone).Expect(ExitCode.Unreachable);
        Assert.Contains($"no silo of cluster 'grid' has responded at 127.0.0.1:{ports[3]} yet", nobody.Errors, StringComparison.Ordinal);
        CommandOutcome other = (await ShellAsync(folder, $"'{GridBinary.Path}' get hello --cluster other --timeout 40")).Expect(ExitCode.Unreachable);
        Assert.Contains("belongs to cluster 'grid', but this client expects cluster 'other'", other.Errors, StringComparison.Ordinal);
    }

    private static async Task<CommandOutcome> ShellAsync(string folder, string command)
    {
        await using ChildProcess shell = ChildProcess.Start("bash", ["-c", command], folder, GridBinary.Runtime);
        int code = await shell.ExitAsync(WaitLimit);
        return new CommandOutcome(code, shell.Output, shell.Errors);
    }
}
