using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Bench.Running;

/// <summary>Checks, before a run starts, for the servers that it compares Grid with.</summary>
internal static class Comparisons
{
    public const string Valkey = "valkey-server";

    /// <summary>Returns the path of valkey-server.</summary>
    /// <exception cref="CommandException">It is not installed.</exception>
    public static string RequireValkey() => InstalledProgram.Find(Valkey)
        ?? throw new CommandException(ExitCode.Failed, $"{Valkey} is not installed. Install version 9.2 or later, or omit --valkey.");

    /// <summary>Returns whether PostgreSQL is installed, and prints a note if it is not.</summary>
    public static bool HasPostgreSql()
    {
        if (PostgreSqlProcess.Programs is null)
            Console.Error.WriteLine("PostgreSQL is not installed (Debian: apt-get install postgresql), so it is not measured.");
        return PostgreSqlProcess.Programs is not null;
    }

    /// <exception cref="CommandException">redis-server is not installed.</exception>
    public static void RequireRedis()
    {
        const string Advice = "Install it (Debian: apt-get install redis-server), or skip the comparison with --no-redis.";
        if (!RedisServer.IsInstalled)
            throw new CommandException(ExitCode.Failed, $"redis-server is not installed. {Advice}");
    }
}
