using System.Diagnostics;
using System.Globalization;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>The shell of an operator who runs <c>grid init</c>. Its hosts are directories, whose silos are real processes.</summary>
internal sealed class OperatorMachine : IDisposable
{
    /// <summary>Stand-ins for the programs of a host. systemctl runs the unit's own command, and doesn't restart it.</summary>
    private static readonly Dictionary<string, string> HostPrograms = new()
    {
        ["ssh"] = """
            while [ "${1#-}" != "$1" ]; do shift; done
            [ ! -e "$HOSTS/$1/unreachable" ] || { echo "ssh: connect to host $1 port 22: No route to host" >&2; exit 255; }
            DESTDIR="$HOSTS/$1" exec sh -c "$2"
            """,
        ["id"] = """[ "$1" = -u ] && echo "${SUDO_TARGET:-1000}" """,
        ["sudo"] = """
            [ "$1" != -n ] || shift
            SUDO_TARGET=0 exec "$@"
            """,
        ["useradd"] = "",
        ["chown"] = "",
        ["journalctl"] = """tail -n 15 "$DESTDIR/$2/log" """,
        ["systemctl"] = """
            [ "$(id -u)" = 0 ] || { echo 'Access denied.' >&2; exit 1; }
            [ "$1" != daemon-reload ] || exit 0
            for name; do :; done
            unit="$DESTDIR/etc/systemd/system/$name.service" state="$DESTDIR/$name"
            [ -e "$unit" ] || { echo "Unit $name.service not found." >&2; exit 5; }
            runs() { [ -f "$state/pid" ] && grep -qs grid.dll "/proc/$(cat "$state/pid")/cmdline"; }
            case $1 in
              show) if runs; then echo 0; else echo 1; fi ;;
              stop | disable)
                ! runs || kill "$(cat "$state/pid")"
                while runs; do sleep 0.2; done
                rm -f "$state/pid" ;;
              start | enable)
                [ $name != grid ] || grep -q '^Type=notify$' "$unit" || { echo 'The unit reports no readiness.' >&2; exit 1; }
                case $* in *--no-block*) ;; *) echo 'The first host would wait for the others forever.' >&2; exit 1 ;; esac
                ! runs || exit 0
                command=$(sed -nE "/^ExecStart=/ { s/ExecStart=//; s# /(opt|etc)/# $DESTDIR/\1/#g; p; }" "$unit")
                mkdir -p "$state"
                cd /
                GRID__Grid__DataDirectory="$DESTDIR/var/lib/grid" $command >>"$state/log" 2>&1 </dev/null &
                echo $! >"$state/pid" ;;
            esac
            """,
    };

    private readonly TemporaryDirectory _home = new();

    public OperatorMachine()
    {
        foreach ((string name, string script) in HostPrograms)
        {
            string file = Path.Combine(_home.Sub("programs"), name);
            File.WriteAllText(file, $"#!/bin/sh\n{script}\n");
            if (!OperatingSystem.IsWindows())
                File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
    }

    /// <summary>The directory with <c>grid</c>. The server's own output is much smaller to copy than that of the tests.</summary>
    public static string Program => ImageApp.RunsSilos
        ? Path.GetDirectoryName(GridBinary.Path)!
        : AppContext.BaseDirectory.Replace("tests/Grid.Cluster.Tests/", "src/Grid.Server/", StringComparison.Ordinal);

    /// <summary>The working directory. Its name needs quoting.</summary>
    public string Folder => _home.Sub("a user's clone");

    /// <summary>The parent of the hosts' root directories.</summary>
    public string Hosts => _home.Sub("hosts");

    public async Task<CommandOutcome> RunAsync(string command)
    {
        Dictionary<string, string> environment = new(GridBinary.Runtime)
        {
            ["PATH"] = $"{_home.Sub("programs")}:{Program}:{Environment.GetEnvironmentVariable("PATH")}",
            ["HOSTS"] = Hosts,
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

    /// <summary>Sends SIGKILL to all services, or to those of one host, and returns their number.</summary>
    public int Kill(string? host = null)
    {
        string[] files = [.. Directory.GetFiles(_home.Sub("."), "pid", SearchOption.AllDirectories)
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

    public void Dispose()
    {
        Kill();
        _home.Dispose();
    }

    /// <summary>The ID of a stopped service may have been reused.</summary>
    private Process? Find(string file)
    {
        int id = int.Parse(File.ReadAllText(file), CultureInfo.InvariantCulture);
        string command = $"/proc/{id}/cmdline";
        bool isOwn = File.Exists(command) && File.ReadAllText(command).Contains(Path.GetDirectoryName(Hosts)!, StringComparison.Ordinal);
        return isOwn ? Process.GetProcessById(id) : null;
    }
}
