using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Grid.Harness.Bench.Steady;

/// <summary>
/// Starts calls at random times with a fixed mean rate, whether or not earlier ones have returned. Latency counts from the time at which a
/// call was due, so a stall delays every call that arrives during it. Each instance runs once.
/// </summary>
/// <param name="store">The target.</param>
/// <param name="workload">The calls, and the duration.</param>
/// <param name="values">The buffer that values are sliced from.</param>
internal sealed partial class OpenLoad(ILoadStore store, LoadBenchOptions workload, byte[] values)
{
    /// <summary>The number of clients over which the calls are spread.</summary>
    public const int Clients = 4;

    private static readonly TimeSpan MaxSleep = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentQueue<LoadCaller> _idle = new();
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _callers;

    /// <summary>The calls in flight, plus one until the last has started.</summary>
    private int _pending = 1;
    private long _failed;

    /// <summary>The limit of the calls in flight. A call that is due beyond it fails.</summary>
    public int MaxInFlight { get; init; } = 100_000;

    /// <summary>The statistics of the calls that were started, including failed ones.</summary>
    public LoadLane Calls { get; } = new();

    public long Failed => Volatile.Read(ref _failed);

    /// <summary>The error of one of the failed calls, or null.</summary>
    public string? Error { get; private set; }

    /// <summary>Returns the arrival times of a Poisson process.</summary>
    public static IEnumerable<TimeSpan> DueTimes(int callsPerSecond, TimeSpan duration, int seed)
    {
        Random random = new(seed);
        double seconds = 0;
        while (callsPerSecond > 0 && (seconds -= Math.Log(1 - random.NextDouble()) / callsPerSecond) < duration.TotalSeconds)
            yield return TimeSpan.FromSeconds(seconds);
    }

    /// <summary>Runs the load, and waits for its last calls.</summary>
    public async Task RunAsync(int callsPerSecond, CancellationToken cancellation)
    {
        await Task.Factory.StartNew(
            () => StartCalls(callsPerSecond, cancellation), cancellation, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        EndPending();
        await _drained.Task.WaitAsync(cancellation);
    }

    private void StartCalls(int callsPerSecond, CancellationToken cancellation)
    {
        Stopwatch clock = Stopwatch.StartNew();
        foreach (TimeSpan due in DueTimes(callsPerSecond, workload.Duration, workload.Seed))
        {
            cancellation.ThrowIfCancellationRequested();
            SleepUntil(clock, due, cancellation);
            if (TakeCaller() is { } caller)
                _ = CallAsync(caller, clock, due);
            else
                Fail($"{MaxInFlight} calls are in flight; the server cannot keep up with this rate.");
        }

        SleepUntil(clock, workload.Duration, cancellation);
    }

    /// <summary>Adds callers for all clients at once, and takes them in turn, so that the clients get equal shares at any rate.</summary>
    private LoadCaller? TakeCaller()
    {
        if (_idle.IsEmpty)
        {
            for (int i = 0; i < Clients && _callers < MaxInFlight; i++)
                _idle.Enqueue(new LoadCaller(workload, values, _callers++));
        }

        return _idle.TryDequeue(out LoadCaller? caller) ? caller : null;
    }

    private async Task CallAsync(LoadCaller caller, Stopwatch clock, TimeSpan due)
    {
        Interlocked.Increment(ref _pending);
        LoadOutcome outcome = default;
        try
        {
            outcome = await caller.CallOnceAsync(store);
            if (outcome.Misses > 0 && workload.Lifetime is null)
                Fail("a key is missing.");
        }
        catch (Exception failure)
        {
            Fail(failure.Message);
        }

        Calls.Record((long)(clock.Elapsed - due).TotalNanoseconds, outcome);
        _idle.Enqueue(caller);
        EndPending();
    }

    private void Fail(string error)
    {
        Error ??= error;
        Interlocked.Increment(ref _failed);
    }

    private void EndPending()
    {
        if (Interlocked.Decrement(ref _pending) == 0)
            _drained.SetResult();
    }

    /// <summary>.NET sleeps for whole milliseconds, which would be most of the latency. Windows has no shorter sleep, so it spins.</summary>
    private static void SleepUntil(Stopwatch clock, TimeSpan due, CancellationToken cancellation)
    {
        while (due - clock.Elapsed is { Ticks: > 0 } left)
        {
            cancellation.ThrowIfCancellationRequested();
            if (OperatingSystem.IsWindows())
                Thread.Yield();
            else
                _ = SleepMicroseconds((uint)Math.Min(left.TotalMicroseconds, MaxSleep.TotalMicroseconds));
        }
    }

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int SleepMicroseconds(uint microseconds);
}
