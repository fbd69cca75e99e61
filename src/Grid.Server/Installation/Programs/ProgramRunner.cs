using System.ComponentModel;
using System.Diagnostics;
using System.Text;

namespace Grid.Server.Installation.Programs;

/// <summary>A call of a program on this machine.</summary>
/// <param name="Program">A path, or a name on the <c>PATH</c>.</param>
/// <param name="Arguments">The arguments. Other users can see them, so secrets belong in the input.</param>
internal sealed record ProgramCall(string Program, params string[] Arguments)
{
    /// <summary>The parts of the standard input.</summary>
    public ReadOnlyMemory<byte>[] Input { get; init; } = [];

    /// <summary>Additional environment variables.</summary>
    public Dictionary<string, string> Variables { get; } = [];
}

/// <summary>The exit code and output of a program.</summary>
internal sealed record ProgramResult(int Code, ReadOnlyMemory<byte> Output, string Errors)
{
    public string Text => Encoding.UTF8.GetString(Output.Span);

    /// <summary>Returns this result if the program has succeeded.</summary>
    /// <param name="purpose">Completes the words "failed to".</param>
    /// <exception cref="CommandException">The program failed. The message has its standard error.</exception>
    public ProgramResult Expect(string purpose) =>
        Code == 0 ? this : throw new CommandException(ExitCode.Failed, $"failed to {purpose} (exit code {Code}):\n{Errors.TrimEnd()}");
}

/// <summary>Runs programs in the directory of a cluster, without a shell.</summary>
internal class ProgramRunner(string directory, CancellationToken cancellation)
{
    /// <summary>Long enough to build an image, or to copy the program over a slow link.</summary>
    private static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(30);

    /// <exception cref="CommandException">The program is missing, or has timed out.</exception>
    public virtual async Task<ProgramResult> RunAsync(ProgramCall call)
    {
        cancellation.ThrowIfCancellationRequested();
        using Process process = Start(call);
        using MemoryStream output = new();
        Task copied = process.StandardOutput.BaseStream.CopyToAsync(output, cancellation);
        Task<string> errors = process.StandardError.ReadToEndAsync(cancellation);
        try
        {
            await Task.WhenAll(FeedAsync(process, call.Input), copied, errors, process.WaitForExitAsync(cancellation))
                .WaitAsync(MaxDuration, cancellation);
            return new ProgramResult(process.ExitCode, output.GetBuffer().AsMemory(0, (int)output.Length), await errors);
        }
        catch (TimeoutException)
        {
            throw new CommandException(ExitCode.Failed, $"'{call.Program}' did not finish within {MaxDuration.TotalMinutes} minutes.");
        }
        finally
        {
            if (!process.HasExited)
                process.Kill(entireProcessTree: true);
        }
    }

    private async Task FeedAsync(Process process, ReadOnlyMemory<byte>[] input)
    {
        try
        {
            await using Stream stream = process.StandardInput.BaseStream;
            foreach (ReadOnlyMemory<byte> part in input)
                await stream.WriteAsync(part, cancellation);
        }
        catch (IOException)
        {
            // The program has exited early, and its exit code reports that.
        }
    }

    private Process Start(ProgramCall call)
    {
        ProcessStartInfo start = new(call.Program, call.Arguments)
        {
            WorkingDirectory = directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardInputEncoding = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false),
            StandardErrorEncoding = Encoding.UTF8,
        };
        foreach ((string name, string value) in call.Variables)
            start.Environment[name] = value;
        try
        {
            return Process.Start(start)!;
        }
        catch (Win32Exception missing)
        {
            throw new CommandException(ExitCode.Failed, $"this command needs the program '{call.Program}': {missing.Message}", missing);
        }
    }
}
