using Grid.Server;

namespace Grid.Harness;

/// <summary>Reports I/O failures during a run, such as a full disk, as command errors rather than internal errors.</summary>
internal static class RunErrors
{
    /// <summary>Runs a command and converts an I/O failure after the command has cleaned up.</summary>
    /// <exception cref="CommandException">An I/O operation failed.</exception>
    public static async Task<int> ReportedAsync(Func<Task<int>> run)
    {
        try
        {
            return await run();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Failed, failure.Message, failure);
        }
    }
}
