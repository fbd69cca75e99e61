using System.Collections.Concurrent;
using Grid.Client;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>Callers that each repeat a step at random intervals until they are stopped.</summary>
internal sealed class PacedCallers : IAsyncDisposable
{
    private const int MaxUnexpected = 5;

    /// <summary>The time after which a step counts as hung. It is much longer than the call timeout.</summary>
    private static readonly TimeSpan EndTime = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<string, bool> _unexpected = [];
    private Task _callers = Task.CompletedTask;
    private long _failed;

    /// <summary>The number of calls that were refused or have an unknown outcome.</summary>
    public long Failed => Interlocked.Read(ref _failed);

    /// <summary>The exceptions that the client's contract does not allow.</summary>
    public IEnumerable<string> Unexpected => _unexpected.Keys;

    /// <summary>Starts the callers.</summary>
    /// <param name="callers">The number of callers.</param>
    /// <param name="rate">The steps per second of all callers together.</param>
    /// <param name="seed">The seed of the first caller's random numbers.</param>
    /// <param name="step">Runs one step of the caller with the given number.</param>
    public void Start(int callers, double rate, int seed, Func<int, Random, Task> step)
    {
        CancellationToken stop = _stop.Token;
        _callers = Task.WhenAll(Enumerable.Range(0, callers).Select(async caller =>
        {
            Random random = new(unchecked(seed + caller));
            TimeSpan period = TimeSpan.FromSeconds(callers / rate);
            await Task.Delay(period * caller / callers, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            while (!stop.IsCancellationRequested)
            {
                Task pause = Task.Delay(period * (2 * random.NextDouble()), stop);
                await step(caller, random).ConfigureAwait(false);
                await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }));
    }

    /// <summary>Awaits a call, and returns whether it succeeded, was not applied or has an unknown outcome.</summary>
    public async Task<HistoryOutcome> OutcomeAsync(Task call)
    {
        try
        {
            await call.ConfigureAwait(false);
            return HistoryOutcome.Done;
        }
        catch (Exception failure)
        {
            Interlocked.Increment(ref _failed);
            if (CallRecorder.IsRefusal(failure))
                return HistoryOutcome.Refused;
            if (failure is not (GridIndeterminateException or GridManyException) && _unexpected.Count < MaxUnexpected)
                _unexpected[$"{failure.GetType().Name}: {failure.Message}"] = true;
            return HistoryOutcome.Unknown;
        }
    }

    /// <summary>Stops the callers after their current steps.</summary>
    /// <param name="step">Names a step in the result.</param>
    /// <returns>Null, or a description of a hung or failed step.</returns>
    public async Task<string?> StopAsync(string step)
    {
        await _stop.CancelAsync();
        await _callers.WaitAsync(EndTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _callers.IsCompletedSuccessfully ? null
            : _callers.Exception is { } failure ? $"{step} failed: {failure.GetBaseException()}"
            : $"{step} did not complete within {EndTime.TotalSeconds} s";
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _stop.Dispose();
    }
}
