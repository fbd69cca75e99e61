using System.Collections.Concurrent;

namespace Grid.TestRunner;

/// <summary>Defines which tests run, and which of them run concurrently.</summary>
/// <remarks>
/// Tests with sockets mostly wait, but time out if they get no CPU time. They run at normal priority, and the others use the idle time.
/// </remarks>
internal sealed class Suites(Report report, CancellationToken stop)
{
    private const string CoreTests = "Grid.Core.Tests";
    private const string UnitTests = "Grid.Tests";
    private const string ClusterTests = "Grid.Cluster.Tests";
    private const string Extended = "extended";

    /// <summary>The namespaces of Grid.Tests whose tests use no sockets or timeouts.</summary>
    private static readonly string[] Computing = ["Simulation", "Replication", "Client", "Harness", "Following", "Regions", "Scale"];

    /// <summary>Settings that shorten the garbage collections of the compiler and the formatter. Tests must not inherit them.</summary>
    private static readonly string[] CompilerVariables =
        ["DOTNET_gcConcurrent=0", "DOTNET_GCDynamicAdaptationMode=0", "DOTNET_GCgen0size=0x10000000"];

    /// <summary>The TRX files of the test steps of this run.</summary>
    private readonly ConcurrentQueue<string> _results = [];

    /// <summary>The number of concurrent clusters. They mostly wait, so two of them leave one of two CPUs idle.</summary>
    private static int ClusterSlots => Math.Max(Environment.ProcessorCount, 3);

    public async Task RunQuickAsync()
    {
        Environment.SetEnvironmentVariable("GRID_QUICK", Environment.GetEnvironmentVariable("GRID_QUICK") ?? "1");
        if (await BuildAsync(ClusterTests) && await BuildAsync(UnitTests) && await BuildAsync(CoreTests))
            await Task.WhenAll(RunComputingAsync(), RunWithSocketsAsync());
    }

    public async Task RunFilteredAsync(string project, string text)
    {
        if (await BuildAsync(project))
            await TestAsync(Tests("filtered", project, isIdle: false, "-filterVSTest", $"FullyQualifiedName~{text}"));
    }

    public async Task RunCompleteAsync(bool isExtended)
    {
        // The build checks code style and naming, and a test checks the order of using directives. That leaves only whitespace.
        string[] format = ["dotnet", "format", "whitespace", ".", "--folder", "--verify-no-changes", "--exclude", "artifacts", "**/obj/**"];
        Task background = Task.WhenAll(
            RunAsync(new Step("formatter", format) { IsIdle = true, Variables = ["DOTNET_TC_QuickJit=0", .. CompilerVariables] }),
            RunAsync(new Step("site", [ProgramOf("tools/Grid.Docs"), "site"]) { IsIdle = true }),
            TestAsync(Tests("mutants", "Grid.Mutants.Tests", isIdle: true, "-maxThreads", "1")),
            RunComputingAsync());

        await Task.WhenAll(RunExamplesAndSmokeAsync(), RunRemainingAsync());
        await TestAsync(ClusterRun("cluster", "Suite!=Smoke&Suite!=Extended", "-maxThreads", $"{ClusterSlots}"));
        await background;
        if (isExtended)
            await TestAsync(ClusterRun(Extended, "Suite=Extended") with { Timeout = TimeSpan.FromHours(3) });
        foreach (string line in SlowestTests.Describe(_results))
            report.Print(line);
    }

    private static string ProgramOf(string folder) =>
        Path.GetFullPath($"tests/{folder}/bin/Release/net11.0/{Path.GetFileName(folder)}{(OperatingSystem.IsWindows() ? ".exe" : "")}");

    /// <summary>Starts the test program itself, because <c>dotnet test</c> would add three processes and a minute of CPU time.</summary>
    private Step Tests(string name, string project, bool isIdle, params string[] options)
    {
        string durations = Path.GetFullPath($"tests/{project}/TestResults/{name}.trx");

        // If the step crashes, the file of an earlier run must not count as its result.
        if (File.Exists(durations))
            File.Delete(durations);
        _results.Enqueue(durations);

        string maxSeconds = isIdle || name == Extended ? "2400" : "600";
        return new Step(name, [ProgramOf(project), "-noLogo", "-noColor", "-longRunning", maxSeconds, "-result-trx", durations, .. options])
        {
            IsIdle = isIdle,
        };
    }

    private Task<bool> BuildAsync(string project) =>
        RunAsync(new Step("build", ["dotnet", "build", "-c", "Release", $"tests/{project}"]) { Variables = CompilerVariables });

    private Task RunComputingAsync()
    {
        string filter = string.Join('|', Computing.Select(static name => $"FullyQualifiedName~{UnitTests}.{name}."));
        return Task.WhenAll(
            TestAsync(Tests("core", CoreTests, isIdle: true)),
            TestAsync(Tests("computing", UnitTests, isIdle: true, "-filterVSTest", filter)));
    }

    private async Task RunWithSocketsAsync()
    {
        await RunRemainingAsync();
        await RunSmokeAsync();
    }

    private async Task RunExamplesAndSmokeAsync()
    {
        // The examples log to the console, which matters only after a failure.
        await TestAsync(Tests("examples", "Grid.Examples", isIdle: false), isQuiet: true);
        await RunSmokeAsync();
    }

    private Task RunRemainingAsync()
    {
        string filter = string.Join('&', Computing.Select(static name => $"FullyQualifiedName!~{UnitTests}.{name}."));
        return TestAsync(Tests("remaining", UnitTests, isIdle: false, "-filterVSTest", filter));
    }

    private Task RunSmokeAsync() => TestAsync(Tests("smoke", ClusterTests, isIdle: false, "-filterVSTest", "Suite=Smoke"));

    /// <summary>These tests start their silos from the ReadyToRun build.</summary>
    private Step ClusterRun(string name, string filter, params string[] options) =>
        Tests(name, ClusterTests, isIdle: false, ["-filterVSTest", filter, .. options]) with { Variables = ["GRID_TEST_IMAGE=1"] };

    private async Task TestAsync(Step step, bool isQuiet = false)
    {
        TestOutput output = new(step.Name, report, isQuiet);
        output.End(await step.RunAsync(output.Read, stop));
    }

    private async Task<bool> RunAsync(Step step)
    {
        string? problem = await step.RunAsync(report.Print, stop);
        if (problem is not null)
            report.AddProblem($"The step '{step.Name}' {problem}.");
        return problem is null;
    }
}
