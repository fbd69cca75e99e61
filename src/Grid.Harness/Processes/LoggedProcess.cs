using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Grid.Server;

namespace Grid.Harness.Processes;

/// <summary>A child process whose output is logged. Disposing it kills the process.</summary>
internal sealed class LoggedProcess : IAsyncDisposable
{
    private const int LinesKept = 40;
    private static readonly TimeSpan EndTime = TimeSpan.FromSeconds(10);

    private readonly Process _process;
    private readonly TextWriter _log;
    private readonly Lock _lock = new();
    private readonly Queue<string> _lastLines = new();
    private readonly (string? Text, TaskCompletionSource Written) _awaited;
    private volatile bool _isClosed;
    private bool _isLogFull;

    private LoggedProcess(Process process, TextWriter log, string? awaited)
    {
        _process = process;
        _log = log;
        _awaited = (awaited, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
    }

    /// <summary>The process ID.</summary>
    public int Id => _process.Id;

    /// <summary>Whether the process has exited.</summary>
    public bool HasExited => _isClosed || _process.HasExited;

    /// <summary>Whether the process has written the text that signals readiness.</summary>
    public bool IsReady => _awaited.Written.Task.IsCompleted;

    /// <summary>Whether the process exited with the code that <c>grid</c> uses for invalid settings.</summary>
    public bool RefusedSettings => _process.HasExited && _process.ExitCode == ExitCode.Usage;

    /// <summary>The standard input. Available only if the process was started with <c>talks</c>.</summary>
    public StreamWriter Input => _process.StandardInput;

    /// <summary>The standard output. Available only if the process was started with <c>talks</c>.</summary>
    public StreamReader Output => _process.StandardOutput;

    /// <summary>The most recent output, for error messages.</summary>
    public string LastLines
    {
        get
        {
            lock (_lock)
                return string.Join(Environment.NewLine, _lastLines);
        }
    }

    /// <summary>Starts a process.</summary>
    /// <param name="command">The program and its arguments.</param>
    /// <param name="log">Receives the output, and is disposed with the process.</param>
    /// <param name="directory">The working directory, or null for the current one.</param>
    /// <param name="ready">The text in the output that signals readiness, or null if there is none.</param>
    /// <param name="talks">Whether the caller uses standard input and output. If false, the input is closed and the output is
    /// logged.</param>
    /// <exception cref="CommandException">The program does not exist or cannot be executed.</exception>
    public static LoggedProcess Start(IReadOnlyList<string> command, TextWriter log, string? directory = null, string? ready = null, bool talks = false)
    {
        ProcessStartInfo start = new(command[0], command.Skip(1)) { WorkingDirectory = directory ?? "", RedirectStandardOutput = true, RedirectStandardError = true, RedirectStandardInput = true };
        LoggedProcess process = new(new Process { StartInfo = start }, log, ready);
        process._process.OutputDataReceived += (_, line) => process.Write(line.Data);
        process._process.ErrorDataReceived += (_, line) => process.Write(line.Data);
        try
        {
            process._process.Start();
        }
        catch (Win32Exception failure)
        {
            log.Dispose();
            throw new CommandException(ExitCode.Failed, failure.Message, failure);
        }

        process._process.BeginErrorReadLine();
        if (talks)
            return process;
        process._process.StandardInput.Close();
        process._process.BeginOutputReadLine();
        return process;
    }

    /// <summary>Waits until the process is ready or has exited, or the timeout expires.</summary>
    public async Task UntilReadyAsync(TimeSpan limit, CancellationToken cancellation)
    {
        using CancellationTokenSource enough = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        enough.CancelAfter(limit);
        await Task.WhenAny(_awaited.Written.Task, _process.WaitForExitAsync(enough.Token));
        cancellation.ThrowIfCancellationRequested();
    }

    /// <summary>Sends SIGKILL.</summary>
    public void Kill() => _process.Kill();

    /// <summary>Sends SIGTERM.</summary>
    public void Terminate() => Signal(ProcessSignal.Terminate);

    /// <summary>Sends SIGSTOP. The process's connections stay open.</summary>
    public void Freeze() => Signal(ProcessSignal.Stop);

    /// <summary>Sends SIGCONT.</summary>
    public void Thaw() => Signal(ProcessSignal.Continue);

    /// <summary>Appends a line to the process's log.</summary>
    public void Write(string? line)
    {
        if (line is null)
            return;
        lock (_lock)
        {
            Keep(line);

            // If the wait for the exit timed out, output can still arrive after the log is closed.
            if (!_isClosed && !_isLogFull)
                Log(line);
        }

        if (_awaited.Text is { } awaited && line.Contains(awaited, StringComparison.Ordinal))
            _awaited.Written.TrySetResult();
    }

    /// <summary>Waits for the process to exit.</summary>
    /// <returns>False if the timeout expired.</returns>
    public async Task<bool> EndsWithinAsync(TimeSpan limit)
    {
        using CancellationTokenSource deadline = new(limit);
        await _process.WaitForExitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return HasExited;
    }

    public async ValueTask DisposeAsync()
    {
        if (!HasExited)
            Kill();
        await EndsWithinAsync(EndTime);
        lock (_lock)
        {
            _isClosed = true;
            _log.Dispose();
        }

        _process.Dispose();
    }

    private void Keep(string line)
    {
        if (_lastLines.Count == LinesKept)
            _lastLines.Dequeue();
        _lastLines.Enqueue(line);
    }

    private void Log(string line)
    {
        try
        {
            _log.WriteLine(line);
        }
        catch (IOException full)
        {
            // An exception on the thread that reads the output would crash the run before it cleans up.
            _isLogFull = true;
            Keep($"(log truncated: {full.Message})");
        }
    }

    private void Signal(int signal)
    {
        if (!HasExited && !ProcessSignal.TrySend(_process.Id, signal) && !HasExited)
            throw new InvalidOperationException($"Failed to send signal {signal} to process {_process.Id}: error {Marshal.GetLastPInvokeError()}.");
    }
}
