using System.Diagnostics;
using Grid.Server;

namespace Grid.Harness.Processes;

/// <summary>Runs a short-lived program to completion.</summary>
internal static class ProgramRun
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    /// <summary>Runs a program and returns its standard output.</summary>
    /// <param name="required">Whether to throw if the program fails or times out.</param>
    /// <param name="command">The program and its arguments.</param>
    /// <exception cref="CommandException">The program is not installed, or a required program failed or timed out.</exception>
    public static Task<string> RunAsync(bool required, params string[] command) => RunAsync(required, Limit, command);

    /// <summary>Runs a program with a timeout of its own.</summary>
    public static async Task<string> RunAsync(bool required, TimeSpan timeout, string[] command)
    {
        ProcessStartInfo start = new(command[0], command[1..]) { RedirectStandardError = true, RedirectStandardOutput = true };
        using Process process = new() { StartInfo = start };
        using CancellationTokenSource limit = new(timeout);
        try
        {
            process.Start();
            Task<string> errors = process.StandardError.ReadToEndAsync(limit.Token);
            string output = await process.StandardOutput.ReadToEndAsync(limit.Token);
            await process.WaitForExitAsync(limit.Token);
            return process.ExitCode == 0 || !required
                ? output
                : throw new CommandException(ExitCode.Failed, $"'{string.Join(' ', command)}' failed: {(await errors).Trim()}");
        }
        catch (System.ComponentModel.Win32Exception missing)
        {
            throw new CommandException(ExitCode.Failed, $"'{command[0]}' is required but not installed (Debian: iproute2).", missing);
        }
        catch (OperationCanceledException late)
        {
            // Cleanup is best effort, so a timeout must not prevent the remaining steps.
            process.Kill();
            if (!required)
                return "";
            throw new CommandException(ExitCode.Failed, $"'{string.Join(' ', command)}' timed out after {timeout.TotalSeconds} s.", late);
        }
    }
}
