namespace Grid.Harness.Processes;

/// <summary>
/// A child process, usually a hidden command of this executable, that signals readiness and responds to one-line requests. It exits when
/// its standard input closes, so it never outlives its parent.
/// </summary>
internal sealed class AnsweringProcess : IAsyncDisposable
{
    /// <summary>The line that the child writes to standard output when it is ready.</summary>
    public const string Ready = "ready";

    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StopLimit = TimeSpan.FromSeconds(10);

    private readonly LoggedProcess _process;
    private readonly string _name;

    private AnsweringProcess(LoggedProcess process, string name)
    {
        _process = process;
        _name = name;
    }

    /// <summary>The process ID.</summary>
    public int Id => _process.Id;

    /// <summary>Starts the process and waits until it is ready.</summary>
    /// <param name="name">The name to use in messages.</param>
    /// <param name="arguments">The hidden command and its arguments.</param>
    /// <param name="within">A command prefix, such as <c>ip netns exec NAME</c>. Can be empty.</param>
    /// <param name="log">The file for the child's standard error, or null to discard it.</param>
    /// <param name="cancellationToken">Cancels the wait and stops the process.</param>
    /// <exception cref="InvalidOperationException">The process did not start. The message contains its output.</exception>
    public static Task<AnsweringProcess> StartAsync(
        string name, IEnumerable<string> arguments, IReadOnlyList<string> within, string? log, CancellationToken cancellationToken) =>
        StartProgramAsync(name, [.. within, .. OwnProgram.Command(), .. arguments], log, cancellationToken);

    /// <summary>Like <see cref="StartAsync"/>, but for any program and its arguments.</summary>
    public static async Task<AnsweringProcess> StartProgramAsync(
        string name, IReadOnlyList<string> command, string? log, CancellationToken cancellationToken)
    {
        AnsweringProcess child = new(LoggedProcess.Start(command, log is null ? TextWriter.Null : File.CreateText(log), talks: true), name);
        try
        {
            await child.WaitUntilReadyAsync(cancellationToken);
            return child;
        }
        catch
        {
            await child.DisposeAsync();
            throw;
        }
    }

    /// <summary>Runs in the child: signals readiness, then responds to each line until the input closes.</summary>
    /// <param name="answer">Returns the one-line response to a request.</param>
    /// <remarks>Reading the console always blocks, so this has a thread of its own, and leaves the thread pool to the measured work.</remarks>
    public static Task ServeAsync(Func<string, string> answer)
    {
        return Task.Factory.StartNew(Serve, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        void Serve()
        {
            Console.WriteLine(Ready);
            while (Console.ReadLine() is { } question)
                Console.WriteLine(answer(question));
        }
    }

    /// <summary>Sends a request and returns the response. Not thread-safe.</summary>
    /// <exception cref="InvalidOperationException">The process exited or did not respond in time.</exception>
    public Task<string> AskAsync(string question, CancellationToken cancellationToken) => AskAsync(question, AnswerLimit, cancellationToken);

    /// <inheritdoc cref="AskAsync(string, CancellationToken)"/>
    public async Task<string> AskAsync(string question, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            await _process.Input.WriteLineAsync(question.AsMemory(), cancellationToken);
            await _process.Input.FlushAsync(cancellationToken);
        }
        catch (IOException)
        {
            // The child closed its end of the pipe.
            throw Ended();
        }

        return await ReadLineAsync($"did not respond to '{question}'", timeout, cancellationToken) ?? throw Ended();
    }

    /// <summary>Asks the process to exit, and kills it if it does not.</summary>
    public async ValueTask DisposeAsync()
    {
        _process.Input.Close();
        await _process.EndsWithinAsync(StopLimit);
        await _process.DisposeAsync();
    }

    private async Task WaitUntilReadyAsync(CancellationToken cancellationToken)
    {
        while (await ReadLineAsync("was not ready", StartLimit, cancellationToken) is { } line)
        {
            if (line == Ready)
                return;
        }

        throw Ended();
    }

    private async Task<string?> ReadLineAsync(string problem, TimeSpan time, CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(time);
        try
        {
            return await _process.Output.ReadLineAsync(limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new InvalidOperationException($"{_name} (process {_process.Id}) {problem} after {time.TotalSeconds} s. Its output:{Environment.NewLine}{_process.LastLines}");
        }
    }

    private InvalidOperationException Ended() => new($"{_name} exited unexpectedly. Its output:{Environment.NewLine}{_process.LastLines}");
}
