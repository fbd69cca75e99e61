using System.Diagnostics;
using System.Globalization;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>The shell of an operator who runs <c>grid init</c>, for silos on this machine or on its <see cref="Hosts"/>.</summary>
internal sealed class OperatorMachine : IAsyncDisposable
{
    private readonly TemporaryDirectory _home = new();

    public OperatorMachine() => Hosts = new SshHosts(_home);

    /// <summary>The variables with which silos start quickly, and tolerate a busy machine.</summary>
    public static string[] SiloVariables { get; } =
    [
        "GRID__Grid__ProbesMissedMax=30", "GRID__Grid__DemoteSlowSilos=false", "DOTNET_EnableWriteXorExecute=0",
    ];

    /// <summary>The directory with <c>grid</c>. The server's own output is much smaller to copy than that of the tests.</summary>
    public static string Program => !GridBinary.Path.StartsWith(AppContext.BaseDirectory, StringComparison.Ordinal)
        ? Path.GetDirectoryName(GridBinary.Path)!
        : AppContext.BaseDirectory.Replace("tests/Grid.Cluster.Tests/", "src/Grid.Server/", StringComparison.Ordinal);

    /// <summary>The working directory. Its name needs quoting.</summary>
    public string Folder => _home.Sub("a user's clone");

    public SshHosts Hosts { get; }

    public async Task<CommandOutcome> RunAsync(string command)
    {
        Dictionary<string, string> environment = new(GridBinary.Runtime)
        {
            ["PATH"] = $"{Hosts.Programs}:{Program}:{Environment.GetEnvironmentVariable("PATH")}",
            ["SSH_ONLY"] = Hosts.Programs,
            ["SHARED"] = Hosts.Shared,
            ["PROGRAM"] = Program,
        };
        await using ChildProcess shell = ChildProcess.Start("sh", ["-ec", command], Folder, environment);
        CommandOutcome outcome = new(await shell.ExitAsync(TimeSpan.FromMinutes(10)), shell.Output, shell.Errors);
        TestContext.Current.TestOutputHelper?.WriteLine($"{DateTime.Now:T} $ {command}\n{outcome.Output}{outcome.Errors}");
        return outcome;
    }

    /// <summary>Runs a command, asserts its exit code, and returns all of its output.</summary>
    public async Task<string> ExpectAsync(string command, int code = ExitCode.Done)
    {
        CommandOutcome outcome = (await RunAsync(command)).Expect(code);
        return outcome.Output + outcome.Errors;
    }

    /// <summary>Connects as the administrator of the cluster in a directory.</summary>
    public Task<ClusterConnection> ConnectAsync(string directory = "grid-cluster", TimeSpan? timeout = null)
    {
        string file = Path.Combine(Folder, directory, "admin", "silo.json");
        ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(file, Overrides.Parse([], [])));
        ConnectPlan plan = ConnectPlan.Make(settings, [], timeout ?? Until.Limit, verbose: false);
        return ClusterConnection.OpenAsync(plan, TestContext.Current.CancellationToken);
    }

    /// <summary>Sends SIGKILL to all local processes, or to that of one silo, and returns their number.</summary>
    public int Kill(string? host = null)
    {
        string[] files = [.. Directory.GetFiles(Folder, "pid", SearchOption.AllDirectories)
            .Where(file => host is null || file.Split('/').Contains(host))];
        Process[] services = [.. files.Select(Find).OfType<Process>()];
        Array.ForEach(services, static service => service.Kill());
        Array.ForEach(files, File.Delete);
        foreach (Process service in services)
        {
            using (service)
                service.WaitForExit(TimeSpan.FromSeconds(20));
        }

        return services.Length;
    }

    public async ValueTask DisposeAsync()
    {
        await Hosts.DisposeAsync();
        Kill();
        _home.Dispose();
    }

    /// <summary>The ID of a stopped service may have been reused.</summary>
    private Process? Find(string file)
    {
        int id = int.Parse(File.ReadAllText(file), CultureInfo.InvariantCulture);
        string command = $"/proc/{id}/cmdline";
        bool isOwn = File.Exists(command) && File.ReadAllText(command).Contains(Folder, StringComparison.Ordinal);
        return isOwn ? Process.GetProcessById(id) : null;
    }
}
