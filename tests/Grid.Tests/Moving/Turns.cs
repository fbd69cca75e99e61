namespace Grid.Tests.Moving;

/// <summary>
/// A scheduler that runs tasks one at a time, in an order that a seed determines. A task yields before and after each store call. A call
/// may fail before or after it takes effect, or take effect after its caller has given up. Occasionally one task stalls for many turns.
/// </summary>
internal sealed class Turns(int seed)
{
    private readonly Random _random = new(seed);
    private readonly List<(TaskCompletionSource Task, int NotBefore)> _waiting = [];
    private int _turn;

    /// <summary>Fails one in this many calls; 0 for none.</summary>
    public int FailsOneOf { get; set; }

    public int Next(int below) => _random.Next(below);

    /// <summary>Runs the tasks to completion.</summary>
    public void Run(params Func<Task>[] work)
    {
        // Run continuations inline, not on the test runner's context.
        SynchronizationContext.SetSynchronizationContext(null);
        Task[] running = [.. work.Select(static one => one())];
        for (int end = _turn + 1_000_000; _waiting.Count > 0; _turn++)
        {
            if (_turn > end)
                throw new InvalidOperationException("It does not end.");
            (TaskCompletionSource Task, int NotBefore) next = _waiting[_random.Next(_waiting.Count)];
            if (next.NotBefore <= _turn && _waiting.Remove(next))
                next.Task.SetResult();
        }

        try
        {
            Task.WhenAll(running).GetAwaiter().GetResult();
        }
        catch (Exception failure)
        {
            throw new InvalidOperationException($"Seed {seed}: {failure.Message}", failure);
        }
    }

    /// <summary>Performs a store call, subject to scheduling and faults.</summary>
    public async Task<T> CallAsync<T>(Func<T> call)
    {
        int draw = FailsOneOf == 0 ? 0 : _random.Next(3 * FailsOneOf);
        await WaitAsync();
        if (draw == 1)
            throw new TimeoutException("It was lost on the way.");
        if (draw == 2)
        {
            _ = LandLateAsync(call);
            throw new TimeoutException("The outcome is unknown.");
        }

        T result = call();
        await WaitAsync();
        return draw == 3 ? throw new TimeoutException("The answer was lost.") : result;
    }

    /// <summary>Pauses the caller while other tasks run the given number of turns.</summary>
    public Task PauseAsync(int turns) => WaitAsync(turns);

    private Task WaitAsync() => WaitAsync(_random.Next(12) == 0 ? _random.Next(100) : 0);

    private Task WaitAsync(int turns)
    {
        TaskCompletionSource turn = new();
        _waiting.Add((turn, _turn + turns));
        return turn.Task;
    }

    private async Task LandLateAsync<T>(Func<T> call)
    {
        for (int turns = _random.Next(30); turns >= 0; turns--)
            await WaitAsync();
        try
        {
            call();
        }
        catch (Orleans.Storage.InconsistentStateException)
        {
            // Another write won, and no caller is left to observe the failure.
        }
    }
}
