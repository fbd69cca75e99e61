using System.Globalization;
using Grid.Harness.Networks;
using Grid.Server;

namespace Grid.Harness.Processes;

/// <summary>A private PostgreSQL server on loopback. PostgreSQL refuses to run as root, so under root it runs as its package's user.</summary>
internal sealed class PostgreSqlProcess(LoggedProcess process, int port, string password) : IAsyncDisposable
{
    private const string PackageUser = "postgres";
    private const string DebianFolder = "/usr/lib/postgresql";
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly List<PostgreSqlProcess> _standbys = [];

    /// <summary>The directory of PostgreSQL's programs, or null if it is not installed.</summary>
    public static string? Programs => Path.GetDirectoryName(InstalledProgram.Find("initdb") ?? (Directory.Exists(DebianFolder)
        ? Directory.GetDirectories(DebianFolder).Select(static version => Path.Combine(version, "bin", "initdb")).Where(File.Exists).Max()
        : null));

    public string ConnectionString => $"Host=127.0.0.1;Port={port};Username=grid;Password={password};Database=postgres";

    /// <summary>Creates a database in a new directory and starts its server, and any streaming standbys with the same settings.</summary>
    /// <exception cref="CommandException">The server did not start. The message contains its output.</exception>
    public static async Task<PostgreSqlProcess> StartAsync(
        string folder, IReadOnlyList<string> settings, CancellationToken cancellation, int standbys = 0)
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

        LoggedProcess process = StartServer(data, ports[0], settings, "ready to accept connections");
        PostgreSqlProcess server = new(process, ports[0], password);
        try
        {
            await UntilReadyAsync(process, cancellation);
            foreach ((string standby, int standbyPort) in standbyFolders.Zip(ports.Skip(1)))
            {
                LoggedProcess follower = StartServer(standby, standbyPort, settings, "started streaming WAL");
                server._standbys.Add(new PostgreSqlProcess(follower, standbyPort, password));
                await UntilReadyAsync(follower, cancellation);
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
        string id = process.Id.ToString(CultureInfo.InvariantCulture), children = $"/proc/{id}/task/{id}/children";
        return File.Exists(children)
            ? TimeSpan.FromMilliseconds(MillisecondsPerTick * (id + " " + File.ReadAllText(children)).Trim().Split(' ').Sum(TicksOf))
                + new TimeSpan(_standbys.Sum(static standby => standby.ReadCpuTime()?.Ticks ?? 0))
            : null;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (PostgreSqlProcess standby in _standbys)
            await standby.DisposeAsync();

        // SIGQUIT requests an immediate shutdown. Unlike SIGKILL, it also ends the child processes and frees the shared memory.
        if (!process.HasExited && !OperatingSystem.IsWindows() && ProcessSignal.TrySend(process.Id, ProcessSignal.Quit))
            await process.EndsWithinAsync(Limit);
        await process.DisposeAsync();
    }

    /// <summary>Adds utime, stime, cutime and cstime. See https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html.</summary>
    private static long TicksOf(string id)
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

    private static LoggedProcess StartServer(string data, int port, IEnumerable<string> settings, string ready)
    {
        string[] arguments = ["-D", data, "-h", "127.0.0.1", "-p", port.ToString(CultureInfo.InvariantCulture), "-k", ""];
        return Start("postgres", [.. arguments, .. settings.Select(static setting => $"--{setting}")], Path.GetDirectoryName(data)!, ready);
    }

    private static async Task UntilReadyAsync(LoggedProcess server, CancellationToken cancellation)
    {
        await server.UntilReadyAsync(Limit, cancellation);
        if (server.HasExited)
            throw Failure(server);
    }

    private static LoggedProcess Start(string program, string[] arguments, string folder, string? ready = null)
    {
        string[] user = Environment.IsPrivilegedProcess ? ["setpriv", "--reuid", PackageUser, "--regid", PackageUser, "--clear-groups"] : [];
        return LoggedProcess.Start([.. user, Path.Combine(Programs!, program), .. arguments], TextWriter.Null, folder, ready);
    }

    private static CommandException Failure(LoggedProcess process) => new(
        ExitCode.Failed, $"PostgreSQL did not start. To skip it, use --no-postgres. Its output:{Environment.NewLine}{process.LastLines}");
}
