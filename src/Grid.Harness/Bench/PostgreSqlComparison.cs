using Grid.Harness.Processes;
using Grid.Server;
using Npgsql;

namespace Grid.Harness.Bench;

/// <summary>The common steps of the benchmarks that compare Grid with PostgreSQL.</summary>
internal static class PostgreSqlComparison
{
    /// <summary>Returns whether PostgreSQL is installed, and prints a note if it is not.</summary>
    public static bool IsPossible()
    {
        if (PostgreSqlProcess.Programs is null)
            Console.Error.WriteLine("PostgreSQL is not installed (Debian: apt-get install postgresql), so it is not measured.");
        return PostgreSqlProcess.Programs is not null;
    }

    /// <summary>Runs a benchmark in a temporary directory that PostgreSQL's user can enter.</summary>
    /// <exception cref="CommandException">PostgreSQL failed.</exception>
    public static async Task<T> RunAsync<T>(Func<string, Task<T>> run)
    {
        string folder = Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), $"grid-bench-{Guid.NewGuid():N}")).FullName;
        try
        {
            return await run(folder);
        }
        catch (NpgsqlException failure)
        {
            throw new CommandException(ExitCode.Failed, $"PostgreSQL failed: {failure.Message}", failure);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
