using System.Globalization;
using System.Net;
using Grid.Harness.Networks;
using Grid.Server;

namespace Grid.Harness.Processes;

/// <summary>A private PostgreSQL server. PostgreSQL refuses to run as root, so under root it runs as its package's user.</summary>
internal sealed class PostgreSqlProcess(Func<LoggedProcess> start, IPEndPoint endpoint, string password) : IAsyncDisposable
{
    private const string PackageUser = "postgres";
    private const string DebianFolder = "/usr/lib/postgresql";
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly List<PostgreSqlProcess> _standbys = [];
    private LoggedProcess _process = start();

    /// <summary>The directory of PostgreSQL's programs, or null if it is not installed.</summary>
    public static string? Programs => Path.GetDirectoryName(InstalledProgram.Find("initdb") ?? (Directory.Exists(DebianFolder)
        ? Directory.GetDirectories(DebianFolder).Select(static version => Path.Combine(version, "bin", "initdb")).Where(File.Exists).Max()
        : null));

    public string ConnectionString => $"Host={endpoint.Address};Port={endpoint.Port};Username=grid;Password={password};Database=postgres";

    /// <summary>Creates a database in a new directory and starts its server, and any streaming standbys with the same settings.</summary>
    /// <remarks>The server listens on loopback, or at the store's address in a chaos network.</remarks>
    /// <exception cref="CommandException">The server did not start. The message contains its output.</exception>
    public static async Task<PostgreSqlProcess> StartAsync(
        string folder, IReadOnlyList<string> settings, CancellationToken cancellation, int standbys = 0, ChaosNetwork? network = null)
    {
        // The user is a superuser, so other users of the machine must not be able to connect.
        (string data, string passwordFile, string password) = (Path.Combine(folder, "data"), Path.Combine(folder, "password"), $"{Guid.NewGuid():N}");
        _ = OperatingSystem.IsWindows()
            ? Directory.CreateDirectory(folder)
            : Directory.CreateDirectory(folder, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        await File.WriteAllTextAsync(passwordFile, password, cancellation);
        if (Environment.IsPrivilegedProcess)
            await ProgramRun.RunAsync(required: true, "chown", "-R", PackageUser, folder);
        string[] creation = ["-D", data, "-U", "grid", "-A", "scram-sha-256", "--pwfile", passwordFile, "-E", "UTF8", "--locale=C", "-N"];
        await using (LoggedProcess initdb = Start("initdb", creation, folder))
        {
            await initdb.UntilReadyAsync(Limit, cancellation);
            if (!File.Exists(Path.Combine(data, "PG_VERSION")))
                throw Failure(initdb);
        }

        int[] ports = FreePorts.Find(1 + standbys);
        string[] standbyFolders = [.. Enumerable.Range(1, standbys).Select(number => Path.Combine(folder, $"standby-{number}"))];
        foreach (string standby in standbyFolders)
        {
            // A copy of a stopped database is a valid base backup.
            await ProgramRun.RunAsync(required: true, "cp", "-Rp", data, standby);
            await File.WriteAllTextAsync(Path.Combine(standby, "standby.signal"), "", cancellation);
            string primary = $"primary_conninfo = 'host=127.0.0.1 port={ports[0]} user=grid password={password}'\n";
            await File.AppendAllTextAsync(Path.Combine(standby, "postgresql.auto.conf"), primary, cancellation);
        }

        if (network is not null)
            await File.AppendAllTextAsync(Path.Combine(data, "pg_hba.conf"), "host all all samenet scram-sha-256\n", cancellation);
        IPEndPoint address = new(network is null ? IPAddress.Loopback : ChaosNetwork.StoreAddress, ports[0]);
        PostgreSqlProcess server = new(
            () => StartServer(data, address, settings, "ready to accept connections", network?.WithinStore), address, password);
        try
        {
            await UntilReadyAsync(server._process, cancellation);
            foreach ((string standby, int standbyPort) in standbyFolders.Zip(ports.Skip(1)))
            {
                IPEndPoint own = new(IPAddress.Loopback, standbyPort);
                PostgreSqlProcess follower = new(() => StartServer(standby, own, settings, "started streaming WAL"), own, password);
                server._standbys.Add(follower);
                await UntilReadyAsync(follower._process, cancellation);
            }

            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the CPU time of the server, its standbys and their running and exited children. Null except on Linux.</summary>
    public TimeSpan? ReadCpuTime()
    {
        const int MillisecondsPerTick = 10;
        return File.Exists(ChildrenFile)
            ? TimeSpan.FromMilliseconds(MillisecondsPerTick * ReadChildren().Prepend(_process.Id).Sum(TicksOf))
                + new TimeSpan(_standbys.Sum(static standby => standby.ReadCpuTime()?.Ticks ?? 0))
            : null;
    }

    /// <summary>Ends the server without a checkpoint, so that its next start runs crash recovery. It must not be frozen.</summary>
    public async Task CrashAsync()
    {
        // SIGQUIT requests an immediate shutdown. Unlike SIGKILL, it also ends the child processes and frees the shared memory.
        if (!_process.HasExited && !OperatingSystem.IsWindows() && ProcessSignal.TrySend(_process.Id, ProcessSignal.Quit))
            await _process.EndsWithinAsync(Limit);
    }

    /// <summary>Starts the server again after <see cref="CrashAsync"/>.</summary>
    /// <exception cref="CommandException">The server did not start. The message contains its output.</exception>
    public async Task RestartAsync(CancellationToken cancellation)
    {
        await _process.DisposeAsync();
        _process = start();
        await UntilReadyAsync(_process, cancellation);
    }

    /// <summary>Suspends the server and its connections for a time, on Linux. Afterwards, they run the statements that have arrived.</summary>
    public async Task FreezeAsync(TimeSpan duration, CancellationToken cancellation)
    {
        _process.Freeze();
        SignalChildren(ProcessSignal.Stop);
        try
        {
            await Task.Delay(duration, cancellation);
        }
        finally
        {
            SignalChildren(ProcessSignal.Continue);
            _process.Thaw();
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (PostgreSqlProcess standby in _standbys)
            await standby.DisposeAsync();
        await CrashAsync();
        await _process.DisposeAsync();
    }

    private string ChildrenFile => string.Create(CultureInfo.InvariantCulture, $"/proc/{_process.Id}/task/{_process.Id}/children");

    private IEnumerable<int> ReadChildren() => File.ReadAllText(ChildrenFile).Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Select(static child => int.Parse(child, CultureInfo.InvariantCulture));

    private void SignalChildren(int signal)
    {
        foreach (int child in ReadChildren())
            ProcessSignal.TrySend(child, signal);
    }

    /// <summary>Adds utime, stime, cutime and cstime. See https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html.</summary>
    private static long TicksOf(int id)
    {
        try
        {
            string[] fields = File.ReadAllText($"/proc/{id}/stat").Split(") ")[^1].Split(' ');
            return fields[11..15].Sum(static ticks => long.Parse(ticks, CultureInfo.InvariantCulture));
        }
        catch (IOException)
        {
            // A parallel worker has just exited.
            return 0;
        }
    }

    private static LoggedProcess StartServer(string data, IPEndPoint at, IEnumerable<string> settings, string ready, string[]? within = null)
    {
        string[] arguments = ["-D", data, "-h", $"{at.Address}", "-p", at.Port.ToString(CultureInfo.InvariantCulture), "-k", ""];
        string folder = Path.GetDirectoryName(data)!;
        return Start("postgres", [.. arguments, .. settings.Select(static setting => $"--{setting}")], folder, ready, within);
    }

    private static async Task UntilReadyAsync(LoggedProcess server, CancellationToken cancellation)
    {
        await server.UntilReadyAsync(Limit, cancellation);
        if (server.HasExited)
            throw Failure(server);
    }

    private static LoggedProcess Start(string program, string[] arguments, string folder, string? ready = null, string[]? within = null)
    {
        string[] user = Environment.IsPrivilegedProcess ? ["setpriv", "--reuid", PackageUser, "--regid", PackageUser, "--clear-groups"] : [];
        string[] command = [.. within ?? [], .. user, Path.Combine(Programs!, program), .. arguments];
        return LoggedProcess.Start(command, TextWriter.Null, folder, ready);
    }

    private static CommandException Failure(LoggedProcess process) => new(
        ExitCode.Failed, $"PostgreSQL did not start. To skip it, use --no-postgres. Its output:{Environment.NewLine}{process.LastLines}");
}
