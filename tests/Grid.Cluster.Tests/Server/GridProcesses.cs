using System.Globalization;
using System.Net;
using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Clusters;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>The output and exit code of a command.</summary>
internal sealed record CommandOutcome(int ExitCode, string Output, string Errors)
{
    public JsonElement Json => JsonDocument.Parse(Output).RootElement;

    public CommandOutcome Expect(int exitCode)
    {
        Assert.True(ExitCode == exitCode, $"The exit code is {ExitCode} instead of {exitCode}. It wrote:\n{Output}\n{Errors}");
        return this;
    }
}

/// <summary>A cluster of real <c>grid serve</c> processes on loopback, with access through the command-line tool.</summary>
internal sealed class GridProcesses : IAsyncDisposable
{
    /// <summary>
    /// A setting for tests that freeze no silo. A silo that stalls for a few seconds is not declared dead, but one whose process has exited
    /// still is, immediately.
    /// </summary>
    public const string NoFreezes = "--Grid:ProbesMissedMax=10";

    /// <summary>Ports are reserved for this many silos, or for one more than the cluster starts with.</summary>
    private const int MinCapacity = 6;

    private static readonly TimeSpan CommandTime = TimeSpan.FromMinutes(5);

    private readonly List<ChildProcess> _silos = [];
    private readonly List<ChildProcess> _commands = [];
    private readonly string _directory;
    private readonly string[] _overrides;
    private readonly int[] _ports;
    private ClusterConnection? _connection;
    private int _gatewaySilo;

    private GridProcesses(string directory, int silosMax, string[] overrides)
    {
        _directory = directory;
        _overrides = overrides;
        _ports = Ports.Free(3 * silosMax);
    }

    /// <summary>Starts silos named silo-0, silo-1 and so on. The first one bootstraps the development cluster.</summary>
    public static Task<GridProcesses> StartAsync(string directory, int silos, params string[] overrides) => StartAsync(directory, silos, overrides, static _ => Task.CompletedTask);

    /// <summary>Reserves the ports of a cluster without starting a silo.</summary>
    public static GridProcesses Prepare(string directory, int silos, string[] overrides, string? binary = null) =>
        new(directory, Math.Max(silos + 1, MinCapacity), overrides) { Binary = binary ?? GridBinary.Path };

    /// <summary>Starts silos and runs further setup. If the setup fails, all processes are stopped.</summary>
    public static async Task<GridProcesses> StartAsync(
        string directory, int silos, string[] overrides, Func<GridProcesses, Task> then, string? binary = null)
    {
        GridProcesses cluster = Prepare(directory, silos, overrides, binary);
        try
        {
            for (int i = 0; i < silos; i++)
                cluster.StartSilo();
            await cluster.ConnectAsync(0);
            await then(cluster);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Connects to the cluster through another silo.</summary>
    public async Task ConnectAsync(int silo)
    {
        if (_connection is not null)
            await _connection.DisposeAsync();
        _gatewaySilo = silo;
        ConnectPlan plan = new()
        {
            ClusterId = "grid",
            ServiceId = "grid",
            Gateways = [new IPEndPoint(IPAddress.Loopback, Gateway)],
            StoreConnection = "",
            Timeout = TimeSpan.FromSeconds(60),
            Verbose = false,
        };
        try
        {
            _connection = await ClusterConnection.OpenAsync(plan, TestContext.Current.CancellationToken);
        }
        catch (CommandException failure)
        {
            Assert.Fail($"{failure}\n{DescribeSilos()}");
        }
    }

    /// <summary>A wrapper command for silos that are started from now on.</summary>
    public string[] Within { get; set; } = [];

    /// <summary>The binary of silos that are started from now on.</summary>
    public required string Binary { get; set; }

    /// <summary>Environment variables for commands that are started from now on.</summary>
    public IReadOnlyDictionary<string, string>? Variables { get; set; }

    public ChildProcess Silo(int index) => _silos[index];

    /// <summary>Returns a silo's port for other silos.</summary>
    public int SiloPort(int index) => _ports[3 * index];

    /// <summary>Returns a silo's HTTP port.</summary>
    public int HttpPort(int index) => _ports[(3 * index) + 2];

    /// <summary>Returns a silo's gateway port.</summary>
    public int GatewayPort(int index) => _ports[(3 * index) + 1];

    private int Gateway => GatewayPort(_gatewaySilo);

    /// <summary>Starts another silo, on new ports or on those of an earlier silo.</summary>
    /// <returns>The number of the process.</returns>
    public int StartSilo(int? sameAs = null, params string[] more)
    {
        int i = sameAs ?? _silos.Count;
        string[] command = [.. Within, Binary];
        _silos.Add(ChildProcess.Start(
            command[0],
            [.. command[1..], "serve", "--silo-port", Text(_ports[3 * i]), "--gateway-port", Text(_ports[(3 * i) + 1]), "--http-port", Text(HttpPort(i)), "--name", $"silo-{i}", .. more.Contains("--join") ? [] : new[] { "--first", $"127.0.0.1:{_ports[0]}" }, "--Logging:LogLevel:Grid.Silo.Grains=Debug", .. _overrides, .. more],
            _directory,
            GridBinary.Runtime));
        return _silos.Count - 1;
    }

    /// <summary>Runs a command to completion.</summary>
    public async Task<CommandOutcome> RunAsync(params string[] arguments)
    {
        ChildProcess command = Start(arguments);
        int exitCode = await command.ExitAsync(CommandTime);
        return new CommandOutcome(exitCode, command.Output, command.Errors);
    }

    /// <summary>Runs a command that finds the cluster through the directory's configuration.</summary>
    public async Task<CommandOutcome> RunHereAsync(params string[] arguments)
    {
        ChildProcess command = ChildProcess.Start(GridBinary.Path, [.. arguments, "--timeout", "60"], _directory);
        _commands.Add(command);
        return new CommandOutcome(await command.ExitAsync(CommandTime), command.Output, command.Errors);
    }

    /// <summary>Starts a command.</summary>
    public ChildProcess Start(params string[] arguments)
    {
        ChildProcess command = ChildProcess.Start(GridBinary.Path, [.. arguments, "--gateway", $"127.0.0.1:{Gateway}", "--timeout", "60"], _directory, Variables);
        _commands.Add(command);
        return command;
    }

    /// <summary>Returns a shell command line that replaces the shell's process with the command.</summary>
    public string CommandLine(string command) => $"exec '{GridBinary.Path}' {command} --gateway 127.0.0.1:{Gateway} --timeout 60";

    public IGrid Grid => _connection!.Grid;

    public IGrainFactory Grains => _connection!.Services.GetRequiredService<IGrainFactory>();

    public IGridOperatorGrain Operator => _connection!.Operator;

    public Task<ClusterStatus> StatusAsync() => _connection!.Operator.GetStatusAsync();

    /// <summary>Waits until the status satisfies a condition, and returns it.</summary>
    public async Task<ClusterStatus> UntilAsync(string what, TimeSpan limit, Func<ClusterStatus, bool> condition)
    {
        long start = System.Diagnostics.Stopwatch.GetTimestamp();
        ClusterStatus? status = null;
        string? silence = null;
        for (bool isOver = false; ; isOver = System.Diagnostics.Stopwatch.GetElapsedTime(start) > limit)
        {
            try
            {
                status = await StatusAsync();
                silence = null;
                if (condition(status))
                    return status;
            }
            catch (Exception noAnswer) when (noAnswer is OrleansException or TimeoutException)
            {
                // Silos that have just died are polled until they are declared dead, and calls can be lost while a cluster forms.
                silence = noAnswer.Message;
            }

            if (isOver)
                Assert.Fail($"After {limit.TotalSeconds} s it is still not so that {what}:\n{silence}\n{(status is null ? "no status" : Describe(status))}\n{DescribeSilos()}");

            // A status costs every silo CPU time, so a long wait polls less often.
            double waitedMs = System.Diagnostics.Stopwatch.GetElapsedTime(start).TotalMilliseconds;
            await Task.Delay((int)Math.Clamp(waitedMs / 5, 50, 250), TestContext.Current.CancellationToken);
        }
    }

    /// <summary>
    /// Returns whether every shard has a primary and the desired number of in-sync copies, each on a different active silo that reports it
    /// as complete. The primary alone may not know yet that a copy is lost.
    /// </summary>
    public static bool IsWhole(ClusterStatus status, int copies)
    {
        string[] active = [.. status.Silos.Where(silo => silo.State == "Active").Select(silo => silo.Address)];
        return status.Shards.All(shard => shard.Primary is not null && active.Contains(shard.Primary) && shard.InSync.Count == copies && shard.InSync.Distinct().All(active.Contains) && shard.InSync.Distinct().Count() == copies
            && shard.InSync.All(silo => shard.Copies.Any(copy => copy.Silo == silo && copy.State == "Complete")));
    }

    /// <summary>Returns the state and the latest output of each silo's process, for the message of a failure.</summary>
    public string DescribeSilos() => string.Join("\n", _silos.Select(static (silo, index) =>
        $"Process {index} {(silo.HasExited ? "has exited" : "is running")}:\n{Tail(silo.Output + silo.Errors)}"));

    public async ValueTask DisposeAsync()
    {
        if (_connection is not null)
            await _connection.DisposeAsync();
        foreach (ChildProcess child in _commands.Concat(_silos))
            await child.DisposeAsync();
    }

    private static string Describe(ClusterStatus status) => string.Join("\n", status.Shards.Select(shard =>
        $"shard {shard.Shard}: epoch {shard.Epoch}, primary {shard.Primary ?? $"none ({shard.Problem})"}, in sync {string.Join(" ", shard.InSync)}; copies {string.Join(" ", shard.Copies.Select(copy => $"{copy.Silo} {copy.State} {copy.Phase} {copy.Applied}"))}"));

    private static string Tail(string log) => string.Join("\n", log.Split('\n').TakeLast(15));

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}
