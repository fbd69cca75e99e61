using System.Diagnostics;
using Grid.Server;

namespace Grid.Harness.Processes;

/// <summary>Starts this executable as a child process.</summary>
internal static class OwnProgram
{
    /// <summary>Returns the command that starts this executable.</summary>
    public static IReadOnlyList<string> Command()
    {
        string binary = Environment.ProcessPath
            ?? throw new InvalidOperationException("Cannot determine the path of this executable. Start it directly.");
        return Path.GetFileNameWithoutExtension(binary) == "dotnet" ? [binary, Environment.GetCommandLineArgs()[0]] : [binary];
    }

    /// <summary>Reruns the current command line in a child process under a command prefix.</summary>
    /// <param name="within">The command prefix, such as <c>ip netns exec NAME</c>.</param>
    /// <param name="more">Extra arguments that make the child call <see cref="RunInnerAsync"/>.</param>
    /// <param name="cancellation">Sends SIGTERM to the child once. The method still waits for the child to exit.</param>
    /// <returns>The child's exit code.</returns>
    public static async Task<int> RunAgainAsync(IEnumerable<string> within, IEnumerable<string> more, CancellationToken cancellation)
    {
        // A separate session keeps Ctrl-C from reaching the child directly. A second signal would end it before it cleans up.
        string[] command = ["setsid", .. within, .. Command(), .. Environment.GetCommandLineArgs()[1..], .. more];
        using Process inner = Process.Start(new ProcessStartInfo(command[0], command[1..]) { RedirectStandardInput = true })
            ?? throw new CommandException(ExitCode.Failed, $"failed to start '{command[0]}'.");
        using CancellationTokenRegistration passing = cancellation.Register(() => ProcessSignal.TrySend(inner.Id, ProcessSignal.Terminate));
        await inner.WaitForExitAsync(CancellationToken.None);
        return inner.ExitCode;
    }

    /// <summary>Runs in the child. Cancels the work on a signal, or when the parent exits for any reason.</summary>
    public static async Task<T> RunInnerAsync<T>(Func<CancellationToken, Task<T>> run, CancellationToken cancellation)
    {
        using CancellationTokenSource orphaned = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        CancelWhenOrphaned(orphaned);
        return await run(orphaned.Token);
    }

    /// <summary>
    /// Cancels when standard input closes. The parent never writes to it, so the read returns only when the parent exits.
    /// </summary>
    private static void CancelWhenOrphaned(CancellationTokenSource orphaned) => new Thread(() =>
    {
        // Use a dedicated thread, because console reads block even through the asynchronous API.
        Console.In.ReadLine();
        try
        {
            orphaned.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The run has already completed.
            return;
        }
    })
    { IsBackground = true, Name = "orphaned" }.Start();
}
