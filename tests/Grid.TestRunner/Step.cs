using System.ComponentModel;
using System.Diagnostics;

namespace Grid.TestRunner;

/// <summary>A program that the runner starts.</summary>
/// <param name="Name">The name in messages.</param>
/// <param name="Command">The program and its arguments.</param>
internal sealed record Step(string Name, string[] Command)
{
    /// <summary>With autogroups, Linux divides the CPU time among sessions first, so the session's priority must be low too.</summary>
    private const string IdleSession = """echo 19 2>/dev/null >/proc/self/autogroup; chrt --idle --pid 0 $$; exec nice -n 19 "$0" "$@" """;

    /// <summary>
    /// Short-lived processes spend much of their time on JIT compilation, which is faster without profile-guided optimization and W^X, and
    /// if only hot methods are recompiled. Idle threads sleep instead of spinning, because other processes need the CPUs.
    /// </summary>
    private static readonly string[] CommonVariables =
    [
        "DOTNET_TieredPGO=0", "DOTNET_EnableWriteXorExecute=0", "DOTNET_TC_CallCountThreshold=0x400",
        "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0", "UseSharedCompilation=true",
        "DOTNET_NOLOGO=1", "DOTNET_CLI_TELEMETRY_OPTOUT=1", "DOTNET_CLI_UI_LANGUAGE=en", "MSBUILDTERMINALLOGGER=off",
    ];

    /// <summary>A build server can outlive the program, and keep its output open.</summary>
    private static readonly TimeSpan OutputTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Whether the program gets only the CPU time that others leave.</summary>
    public bool IsIdle { get; init; }

    /// <summary>Environment variables, as <c>NAME=VALUE</c>.</summary>
    public string[] Variables { get; init; } = [];

    public TimeSpan Timeout { get; init; } = TimeSpan.FromHours(1);

    /// <summary>Runs the program. At the timeout or a cancellation, kills it and its child processes.</summary>
    /// <param name="onLine">Receives the standard output. Errors go to the console.</param>
    /// <param name="stop">Cancels the run.</param>
    /// <returns>Null after a success, and otherwise a phrase such as "timed out".</returns>
    public async Task<string?> RunAsync(Action<string> onLine, CancellationToken stop)
    {
        if (stop.IsCancellationRequested)
            return "was interrupted";
        using Process process = new() { StartInfo = CreateStartInfo() };
        try
        {
            process.Start();
        }
        catch (Win32Exception failure)
        {
            return $"failed to start: {failure.Message}";
        }

        if (IsIdle && OperatingSystem.IsWindows())
            process.PriorityClass = ProcessPriorityClass.Idle;
        process.StandardInput.Close();
        Task reading = ReadAsync(process.StandardOutput, onLine);
        await process.WaitForExitAsync(stop).WaitAsync(Timeout, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!process.HasExited)
        {
            process.Kill(entireProcessTree: true);
            return stop.IsCancellationRequested ? "was interrupted" : "timed out";
        }

        await reading.WaitAsync(OutputTimeout, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return process.ExitCode == 0 ? null : $"exited with code {process.ExitCode}";
    }

    private static async Task ReadAsync(StreamReader output, Action<string> onLine)
    {
        while (await output.ReadLineAsync() is { } line)
            onLine(line);
    }

    private static string[] IdlePrefix()
    {
        if (OperatingSystem.IsWindows())
            return [];
        return File.Exists("/usr/bin/setsid") && File.Exists("/usr/bin/chrt") ? ["setsid", "sh", "-c", IdleSession] : ["nice", "-n", "19"];
    }

    private ProcessStartInfo CreateStartInfo()
    {
        string[] command = IsIdle ? [.. IdlePrefix(), .. Command] : Command;
        ProcessStartInfo start = new(command[0], command[1..]) { RedirectStandardInput = true, RedirectStandardOutput = true };
        foreach (string[] variable in CommonVariables.Concat(Variables).Select(static variable => variable.Split('=', 2)))
            start.Environment[variable[0]] = variable[1];
        return start;
    }
}
