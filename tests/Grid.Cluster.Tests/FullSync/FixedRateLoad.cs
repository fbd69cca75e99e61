using System.Diagnostics;
using Xunit;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>Starts calls at a fixed rate without waiting for earlier ones, so that a replica gets no gap in which to catch up.</summary>
/// <remarks>The first failure ends the load, so the client's timeout bounds the calls in flight.</remarks>
internal sealed class FixedRateLoad : IAsyncDisposable
{
    private readonly List<Task<(DateTime BeganAt, TimeSpan Latency)>> _calls = [];
    private readonly Task _sending;
    private volatile bool _isStopped;
    private volatile Exception? _failure;

    /// <param name="perSecond">The rate.</param>
    /// <param name="call">Makes the call with the given number.</param>
    public FixedRateLoad(int perSecond, Func<int, Task> call) => _sending = Task.Factory.StartNew(
        () => Send(perSecond, call), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>When the longest call began, for a comparison with the logs. Read it after the load has stopped.</summary>
    public DateTime LongestBeganAt => _calls.Select(static call => call.Result).MaxBy(static call => call.Latency).BeganAt;

    public void AssertNoFailure() => Assert.True(_failure is null, $"A call failed: {_failure}");

    /// <summary>Waits for the calls in flight, asserts that none has failed, and returns the sorted latencies of all calls.</summary>
    public async Task<TimeSpan[]> StopAsync()
    {
        await DisposeAsync();
        AssertNoFailure();
        return [.. (await Task.WhenAll(_calls)).Select(static call => call.Latency).Order()];
    }

    public async ValueTask DisposeAsync()
    {
        _isStopped = true;
        await _sending;
        await Task.WhenAll(_calls);
    }

    /// <summary>This has its own thread, because timers are too coarse.</summary>
    private void Send(int perSecond, Func<int, Task> call)
    {
        long start = Stopwatch.GetTimestamp();
        while (!_isStopped && _failure is null)
        {
            if (_calls.Count < Stopwatch.GetElapsedTime(start).TotalSeconds * perSecond)
                _calls.Add(TimeAsync(call, _calls.Count));
            else
                Thread.Sleep(Math.Max(1, 1000 / perSecond));
        }
    }

    private async Task<(DateTime BeganAt, TimeSpan Latency)> TimeAsync(Func<int, Task> call, int number)
    {
        DateTime beganAt = DateTime.Now;
        long start = Stopwatch.GetTimestamp();
        try
        {
            await call(number);
        }
        catch (Exception failure)
        {
            _failure ??= failure;
        }

        return (beganAt, Stopwatch.GetElapsedTime(start));
    }
}
