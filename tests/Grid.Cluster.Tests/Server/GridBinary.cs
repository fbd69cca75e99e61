using Grid.Cluster.Tests.Deploy;
using Grid.Server.Programs;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// The binary that tests start as processes: the one built with them or, with <c>GRID_TEST_IMAGE=1</c>, the container image's. The image
/// takes a minute or two to build, but its silos then start with much less JIT compilation.
/// </summary>
public sealed class GridBinary : IAsyncLifetime
{
    /// <summary>The environment variable with the path of a binary that is already built.</summary>
    internal const string PathVariable = "GRID_TEST_BINARY";

    /// <summary>
    /// Runtime settings for short-lived processes. Idle threads sleep immediately instead of spinning, which saves scarce CPU time.
    /// </summary>
    public static IReadOnlyDictionary<string, string> Runtime { get; private set; } = new Dictionary<string, string> { ["DOTNET_TieredPGO"] = "0", ["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit"] = "0" };

    public static string Path { get; private set; } =
        Environment.GetEnvironmentVariable(PathVariable) ?? System.IO.Path.Combine(AppContext.BaseDirectory, "grid");

    /// <summary>The harness, whose <c>serve</c> also has the options for consumers and backing stores.</summary>
    public static string Harness { get; } = System.IO.Path.Combine(AppContext.BaseDirectory, BundledProgram.Harness);

    public async ValueTask InitializeAsync()
    {
        Tool.Need("kill");
        if (!ImageApp.RunsSilos)
            return;
        Path = System.IO.Path.Combine(await ImageApp.FolderAsync(), "grid");

        // ReadyToRun code is good enough for such short runs.
        Runtime = new Dictionary<string, string>(Runtime) { ["DOTNET_TC_CallCounting"] = "0" };
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}
