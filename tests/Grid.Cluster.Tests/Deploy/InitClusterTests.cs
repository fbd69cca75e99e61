using System.Diagnostics;
using System.Globalization;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Runs the README's commands for a production cluster, on loopback addresses and free ports.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class InitClusterTests : IDisposable
{
    private const string Hosts = "127.0.0.1 127.0.0.2 127.0.0.3";
    private const string Clone = "a user's clone";
    private const string Build = "dotnet run -c Release --project src/Grid.Server --";
    private const string Built = "src/Grid.Server/bin/Release/net10.0/grid";
    private const string AsAdministrator = "--config grid-cluster/admin/silo.json --timeout 60";

    /// <summary>Stand-ins for the programs of a host. Each host is a directory, and systemctl runs the unit's own command in it.</summary>
    private static readonly Dictionary<string, string> HostPrograms = new()
    {
        ["ssh"] = """
            [ "$1" != -qt ] || shift
            DESTDIR="$HOSTS/$1" exec sh -c "$2"
            """,
        ["id"] = """[ "$1" = -u ] && echo 0""",
        ["useradd"] = "",
        ["chown"] = "",
        ["systemctl"] = """
            [ "$1" = enable ] || exit 0
            grep -q '^Type=notify$' "$DESTDIR/etc/systemd/system/grid.service" || { echo 'The unit reports no readiness.'; exit 1; }
            [ "$3" = --no-block ] || { echo 'The first host would wait for the others forever.'; exit 1; }
            command=$(sed -n "/^ExecStart=/ { s/ExecStart=//; s| /| $DESTDIR/|g; p; }" "$DESTDIR/etc/systemd/system/grid.service")
            cd /
            GRID__Grid__DataDirectory="$DESTDIR/var/lib/grid" $command >>"$DESTDIR/log" 2>&1 </dev/null &
            echo $! >"$DESTDIR/pid"
            """,
    };

    private readonly TemporaryDirectory _home = new();

    public void Dispose()
    {
        KillSilos();
        _home.Dispose();
    }

    [Fact]
    public async Task The_start_script_installs_services_that_survive_the_death_of_all_silos()
    {
        WriteHostPrograms();

        string restart = await StartKillAndRestartAsync("--systemd", Ports.Row(5));

        Assert.Contains("Keeping the existing", restart, StringComparison.Ordinal);
        Assert.Equal(3, Directory.GetFiles(_home.Sub("hosts"), "*.key", SearchOption.AllDirectories).Length);
    }

    [Fact]
    public async Task Three_commands_start_a_secure_cluster_that_survives_the_death_of_all_silos()
    {
        int[] ports = Ports.Row(5);
        await StartKillAndRestartAsync("", ports);

        string gateway = $"-g 127.0.0.1:{ports[1]}";
        (await RunAsync($"grid get order {gateway} --timeout 5")).Expect(ExitCode.Unreachable);
        CommandOutcome stranger = await RunAsync(
            $"GRID__Security__Certificate=grid-cluster/certificates/client.crt grid get order {gateway} --timeout 60");
        Assert.Contains("authenticat", stranger.Expect(ExitCode.Unreachable).Errors, StringComparison.Ordinal);

        string doctor = "grid doctor --config grid-cluster/silos/127.0.0.2/silo.json --timeout 60";
        CommandOutcome refused = (await RunAsync(doctor)).Expect(ExitCode.No);
        string advice = refused.Output.Split('\n').Single(static line => line.Contains("grid user add", StringComparison.Ordinal));
        (await RunAsync($"{advice.Split(": ")[^1]} {AsAdministrator}")).Expect(ExitCode.Done);
        CommandOutcome examined = (await RunAsync($"{doctor} --allow-warnings")).Expect(ExitCode.Done);
        Assert.Contains("[replicas.silos]", examined.Output, StringComparison.Ordinal);

        // The administrator's settings and the writes do not depend on the first host.
        Assert.Equal(1, KillSilos("127.0.0.1"));
        (await RunAsync($"grid set order 43 {AsAdministrator}")).Expect(ExitCode.Done);
    }

    /// <summary>Replaces the README's hosts, and its build with the binary that was built for the tests.</summary>
    private static string[] ReadCommands() =>
    [
        .. File.ReadLines(Path.Combine(ConfigurationPagesTests.Root(), "README.md"))
            .SkipWhile(static line => !line.Contains($"{Build} init", StringComparison.Ordinal))
            .TakeWhile(static line => line.Length > 0)
            .Select(static line => line.Split('#')[0].Trim()
                .Replace("host1 host2 host3", Hosts, StringComparison.Ordinal)
                .Replace(Build, "grid", StringComparison.Ordinal)
                .Replace(Built, "grid", StringComparison.Ordinal)),
    ];

    /// <returns>The output of the second start.</returns>
    private async Task<string> StartKillAndRestartAsync(string option, int[] ports)
    {
        string[] commands = ReadCommands();
        Assert.Equal(3, commands.Length);
        commands[0] += $" {option} --silo-port {ports[0]} --gateway-port {ports[1]} --http-port {ports[2]}";
        foreach (string command in commands)
            (await RunAsync(command)).Expect(ExitCode.Done);
        await PersistAsync("order", "42");

        Assert.Equal(3, KillSilos());
        CommandOutcome restart = (await RunAsync(commands[1])).Expect(ExitCode.Done);

        Assert.Equal("42", (await RunAsync($"grid get order {AsAdministrator}")).Expect(ExitCode.Done).Output.Trim());
        return restart.Output;
    }

    private void WriteHostPrograms()
    {
        foreach ((string name, string script) in HostPrograms)
        {
            string file = Path.Combine(_home.Sub("programs"), name);
            File.WriteAllText(file, $"#!/bin/sh\n{script}\n");
            if (!OperatingSystem.IsWindows())
                File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
    }

    /// <summary>Only a persisted write is on disk when it returns, and the command line has no option for that.</summary>
    private async Task PersistAsync(string key, string value)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        string file = Path.Combine(_home.Sub(Clone), "grid-cluster", "admin", "silo.json");
        ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(file, Overrides.Parse([], [])));
        ConnectPlan plan = ConnectPlan.Make(settings, [], Until.Limit, verbose: false);
        await using ClusterConnection cluster = await ClusterConnection.OpenAsync(plan, token);
        await cluster.Grid.GetKeyspace<string, string>("default", new KeyspaceOptions { Durability = Durability.Persisted })
            .SetAsync(key, value, cancellationToken: token);
    }

    private async Task<CommandOutcome> RunAsync(string command)
    {
        Dictionary<string, string> environment = new(GridBinary.Runtime)
        {
            ["PATH"] = $"{_home.Sub("programs")}:{Path.GetDirectoryName(GridBinary.Path)}:{Environment.GetEnvironmentVariable("PATH")}",
            ["HOSTS"] = _home.Sub("hosts"),
        };
        await using ChildProcess shell = ChildProcess.Start("sh", ["-c", command], _home.Sub(Clone), environment);
        return new CommandOutcome(await shell.ExitAsync(TimeSpan.FromMinutes(5)), shell.Output, shell.Errors);
    }

    /// <summary>Sends SIGKILL to all silos, or to that of one host, and returns their number.</summary>
    private int KillSilos(string host = "")
    {
        string[] files = [.. Directory.GetFiles(_home.Sub("."), "pid", SearchOption.AllDirectories)
            .Where(file => Path.GetDirectoryName(file)!.EndsWith(host, StringComparison.Ordinal))];
        Process[] silos = [.. files.Select(Find).OfType<Process>()];
        Array.ForEach(silos, static silo => silo.Kill());
        Array.ForEach(files, File.Delete);
        foreach (Process silo in silos)
        {
            using (silo)
                silo.WaitForExit(TimeSpan.FromSeconds(20));
        }

        return silos.Length;

        static Process? Find(string file) => File.ReadAllText(file).Trim() is var id && Directory.Exists($"/proc/{id}")
            ? Process.GetProcessById(int.Parse(id, CultureInfo.InvariantCulture))
            : null;
    }
}
