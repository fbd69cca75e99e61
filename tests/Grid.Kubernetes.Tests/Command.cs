using System.Diagnostics;

namespace Grid.Kubernetes.Tests;

/// <summary>The exit code and output of a program.</summary>
internal sealed record CommandResult(int ExitCode, string Output, string Errors);

/// <summary>Runs programs to completion. <c>tests/run-kubernetes</c> puts <c>helm</c> and <c>kubectl</c> on the path.</summary>
internal static class Command
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);

    /// <summary>Runs a program that must succeed, and returns its standard output.</summary>
    public static async Task<string> RunAsync(params string[] command)
    {
        CommandResult result = await TryRunAsync(command);
        return result.ExitCode == 0
            ? result.Output
            : throw new InvalidOperationException(
                $"'{string.Join(' ', command)}' exited with code {result.ExitCode}:\n{result.Output}{result.Errors}");
    }

    /// <summary>Runs a program that may fail.</summary>
    public static Task<CommandResult> TryRunAsync(params string[] command) => TryRunAsync(new ProcessStartInfo(command[0], command[1..]));

    /// <summary>Runs a program that may fail, with an empty standard input.</summary>
    public static async Task<CommandResult> TryRunAsync(ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        using Process process = Process.Start(start)!;
        process.StandardInput.Close();
        try
        {
            string[] output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync())
                .WaitAsync(Timeout);
            await process.WaitForExitAsync();
            return new CommandResult(process.ExitCode, output[0], output[1]);
        }
        catch (TimeoutException)
        {
            process.Kill(entireProcessTree: true);
            throw new TimeoutException($"'{start.FileName} {string.Join(' ', start.ArgumentList)}' did not exit within {Timeout}.");
        }
    }
}
