using Grid.Cluster.Tests.Deploy;
using Grid.Harness.Bench.Sync;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Checks how the output of Grid.Server starts the harness.</summary>
public sealed class HarnessStartTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task The_harness_has_the_usage_errors_of_grid()
    {
        CommandOutcome outcome = await RunAsync(OperatorMachine.Program, "bench", "--kes", "10");

        Assert.Contains("Did you mean --keys?", outcome.Expect(ExitCode.Usage).Errors, StringComparison.Ordinal);
        Assert.Contains("Run 'grid bench --help'", outcome.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_invalid_keyspace_is_a_usage_error() =>
        (await RunAsync(OperatorMachine.Program, "bench", "--keyspace", "a b", "--gateway", "127.0.0.1:1")).Expect(ExitCode.Usage);

    [Fact]
    public async Task A_silo_of_a_benchmark_ignores_the_settings_file_of_the_user()
    {
        using TemporaryDirectory home = new();
        await File.WriteAllTextAsync(Path.Combine(home.Sub("work"), "silo.json"), "not JSON", TestContext.Current.CancellationToken);

        // The invalid setting ends the silo as soon as it has loaded its configuration.
        string[] arguments = [Path.Combine(OperatorMachine.Program, "Grid.Harness.dll"), SyncBenchSilo.SiloCommand, "Grid:ShardCount=0"];
        await using ChildProcess silo = ChildProcess.Start("dotnet", arguments, home.Sub("work"));

        Assert.NotEqual(ExitCode.Done, await silo.ExitAsync(WaitLimit));
        Assert.Contains("Grid:ShardCount", silo.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Replacing_the_process_leaves_no_diagnostic_socket()
    {
        using TemporaryDirectory home = new();
        Dictionary<string, string> variables = new() { ["TMPDIR"] = home.Sub("tmp"), ["DOTNET_EnableDiagnostics"] = "1" };
        await using ChildProcess grid = ChildProcess.Start(GridBinary.Path, ["bench", "--help"], home.Sub("work"), variables);

        Assert.Equal(ExitCode.Done, await grid.ExitAsync(WaitLimit));
        Assert.Empty(Directory.GetFiles(home.Sub("tmp")));
    }

    [Fact]
    public async Task Only_its_commands_need_the_harness()
    {
        using TemporaryDirectory home = new();
        string copy = home.Sub("grid");
        foreach (FileInfo file in new DirectoryInfo(OperatorMachine.Program).GetFiles())
            file.CopyTo(Path.Combine(copy, file.Name));
        File.Delete(Path.Combine(copy, "Grid.Harness.dll"));

        CommandOutcome chaos = (await RunAsync(copy, "chaos")).Expect(ExitCode.Failed);
        CommandOutcome help = (await RunAsync(copy, "--help")).Expect(ExitCode.Done);

        Assert.Contains($"needs Grid.Harness.dll, which is missing in {copy}", chaos.Errors, StringComparison.Ordinal);
        Assert.Contains("  chaos ", help.Output, StringComparison.Ordinal);
    }

    private static async Task<CommandOutcome> RunAsync(string folder, params string[] arguments)
    {
        await using ChildProcess grid = ChildProcess.Start("dotnet", [Path.Combine(folder, "grid.dll"), .. arguments], folder);
        return new CommandOutcome(await grid.ExitAsync(WaitLimit), grid.Output, grid.Errors);
    }
}
