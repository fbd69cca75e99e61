using System.ComponentModel;
using System.Diagnostics;
using System.Text;

namespace Grid.Server.Commands.Rollouts;

/// <summary>Runs POSIX shell scripts in the directory of a cluster.</summary>
internal sealed class Shell(string directory, CancellationToken cancellation)
{
    /// <summary>Long enough to build an image, or to copy the program over a slow link.</summary>
    private static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(30);

    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false);

    /// <summary>Runs a script, and returns its standard output.</summary>
    /// <param name="purpose">Completes the words "failed to".</param>
    /// <param name="script">The script. Other users can see it, so secrets belong in the input.</param>
    /// <param name="input">The standard input.</param>
    /// <exception cref="CommandException">The script failed. The message has its standard error.</exception>
    public async Task<string> RunAsync(string purpose, string script, string input = "")
    {
        cancellation.ThrowIfCancellationRequested();
        using Process shell = Start(script);
        Task<string> output = shell.StandardOutput.ReadToEndAsync(cancellation);
        Task<string> errors = shell.StandardError.ReadToEndAsync(cancellation);
        try
        {
            await Task.WhenAll(FeedAsync(shell, input), output, errors, shell.WaitForExitAsync(cancellation))
                .WaitAsync(MaxDuration, cancellation);
        }
        catch (TimeoutException)
        {
            shell.Kill(entireProcessTree: true);
            throw new CommandException(ExitCode.Failed, $"failed to {purpose} within {MaxDuration.TotalMinutes} minutes.");
        }

        return shell.ExitCode == 0
            ? await output
            : throw new CommandException(ExitCode.Failed, $"failed to {purpose} (exit code {shell.ExitCode}):\n{(await errors).TrimEnd()}");
    }

    private static async Task FeedAsync(Process shell, string input)
    {
        try
        {
            await using StreamWriter writer = shell.StandardInput;
            await writer.WriteAsync(input);
        }
        catch (IOException)
        {
            // The script has exited early, and its exit code reports that.
        }
    }

    private Process Start(string script)
    {
        try
        {
            return Process.Start(new ProcessStartInfo("sh", ["-euc", $"cd -P .\n{script}".ReplaceLineEndings("\n")])
            {
                WorkingDirectory = directory,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                StandardInputEncoding = Utf8,
                StandardOutputEncoding = Utf8,
            })!;
        }
        catch (Win32Exception missing)
        {
            throw new CommandException(ExitCode.Failed, $"this command needs the POSIX shell 'sh': {missing.Message}", missing);
        }
    }
}
