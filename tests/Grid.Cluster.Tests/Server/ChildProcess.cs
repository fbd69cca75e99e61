using System.Diagnostics;
using System.Text;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>A child process that is killed by its ID when the test ends, whatever the outcome.</summary>
internal sealed class ChildProcess : IAsyncDisposable
{
    private static readonly TimeSpan EndTime = TimeSpan.FromMinutes(1);

    private readonly Process _process;
    private readonly StringBuilder _output = new();
    private readonly StringBuilder _errors = new();

    private ChildProcess(Process process) => _process = process;

    public int Id => _process.Id;

    public string Output => Read(_output);

    public string Errors => Read(_errors);

    public static ChildProcess Start(string file, IEnumerable<string> arguments, string directory, IReadOnlyDictionary<string, string>? environment = null)
    {
        // Children inherit ignored signals, such as SIGINT when a shell script runs the tests in the background.
        string[] command = [.. arguments.Prepend(file).Select(PrecompiledPrograms.Substitute)];
        ProcessStartInfo start = new("env", ["--default-signal=INT,QUIT", .. command]) { WorkingDirectory = directory, RedirectStandardOutput = true, RedirectStandardError = true, RedirectStandardInput = true };

        // Test silos live only for seconds, so disabling PGO recompilation saves scarce CPU time.
        start.Environment["DOTNET_TieredPGO"] = "0";

        // MSBuild is precompiled, and few of its methods run long enough to pay for another compilation.
        if (command.Any(static part => part.Split(' ')[0] == "dotnet"))
            start.Environment["DOTNET_TC_CallCountThreshold"] = "0x4000";

        // A reused build node would keep the output open, so the build would never appear to end.
        start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        IEnumerable<KeyValuePair<string, string>> runtime = command.Any(static part => part.Contains(GridBinary.Path, StringComparison.Ordinal)) ? GridBinary.Runtime : [];
        foreach ((string name, string value) in runtime.Concat(environment ?? new Dictionary<string, string>()))
            start.Environment[name] = value;
        ChildProcess child = new(new Process { StartInfo = start });
        child._process.OutputDataReceived += (_, line) => Append(child._output, line.Data);
        child._process.ErrorDataReceived += (_, line) => Append(child._errors, line.Data);
        child._process.Start();
        child._process.StandardInput.Close();
        child._process.BeginOutputReadLine();
        child._process.BeginErrorReadLine();
        return child;
    }

    /// <summary>Sends SIGKILL.</summary>
    public void Kill() => _process.Kill();

    /// <summary>Sends SIGTERM.</summary>
    public void Terminate() => Signal("TERM");

    /// <summary>Sends SIGINT, like Ctrl+C.</summary>
    public void Interrupt() => Signal("INT");

    /// <summary>Suspends the process, as if its machine had stalled.</summary>
    /// <remarks>
    /// The signal takes effect only when the main thread gets a CPU. Until then, the other threads would execute the test's next requests.
    /// </remarks>
    public void Freeze()
    {
        Signal("STOP");
        if (OperatingSystem.IsLinux())
            Assert.True(SpinWait.SpinUntil(() => !IsRunning(), EndTime), $"Process {Id} has not stopped.");
    }

    /// <summary>Resumes the process.</summary>
    public void Thaw() => Signal("CONT");

    /// <summary>Waits for the process to exit and returns its exit code.</summary>
    public async Task<int> ExitAsync(TimeSpan limit)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        deadline.CancelAfter(limit);
        try
        {
            await _process.WaitForExitAsync(deadline.Token);
            return _process.ExitCode;
        }
        catch (OperationCanceledException) when (!TestContext.Current.CancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException($"'{string.Join(' ', _process.StartInfo.ArgumentList.Skip(1))}' has not ended after {limit.TotalSeconds} s. It wrote:\n{Output}\n{Errors}");
        }
    }

    /// <summary>Whether disposal also kills the processes that this one has started.</summary>
    public bool EndsChildren { get; set; }

    public bool HasExited => _process.HasExited;

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
            _process.Kill(EndsChildren);
        using CancellationTokenSource deadline = new(EndTime);
        await _process.WaitForExitAsync(deadline.Token);
        _process.Dispose();
    }

    /// <summary>Sends a signal, such as HUP.</summary>
    public void Signal(string name)
    {
        using Process kill = Process.Start("kill", [$"-{name}", Id.ToString()]);
        kill.WaitForExit();
    }

    /// <summary>Returns false if the process is stopped or has ended. Its state follows its name in <c>/proc/PID/stat</c>.</summary>
    private bool IsRunning()
    {
        try
        {
            string status = File.ReadAllText($"/proc/{Id}/stat");
            return status[status.LastIndexOf(')') + 2] is not ('T' or 't' or 'Z');
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static void Append(StringBuilder text, string? line)
    {
        if (line is null)
            return;
        lock (text)
            text.AppendLine(line);
    }

    private static string Read(StringBuilder text)
    {
        lock (text)
            return text.ToString();
    }
}
