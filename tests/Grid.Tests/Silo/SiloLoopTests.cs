using System.Diagnostics.Metrics;
using Grid.Client.Contracts.Operator;
using Grid.Formats;
using Grid.Silo.Events;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class SiloLoopTests
{
    [Fact]
    public async Task Failed_work_ends_its_other_parts_is_reported_and_restarts()
    {
        FakeTimeProvider time = new();
        EventRing ring = new("127.0.0.1:11111@1", time);
        TaskCompletionSource goesOn = new(TaskCreationOptions.RunContinuationsAsynchronously);
        long counted = 0;
        await using ServiceProvider services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        IMeterFactory meters = services.GetRequiredService<IMeterFactory>();
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, all) =>
        {
            if (instrument.Name == "grid.silo.work.failures" && instrument.Meter.Scope == meters)
                all.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, value, _, _) => Interlocked.Add(ref counted, value));
        listener.Start();
        using Loop loop = new((run, stopping) =>
        {
            if (run <= 2)
                throw new InvalidOperationException("the disk is full");
            goesOn.SetResult();
            return Task.Delay(Timeout.Infinite, stopping);
        })
        {
            Backoff = Backoff.FromMilliseconds(1, 30_000),
            Failures = new LoopFailures(new FailureReporter(ring, time), meters),
        };
        await loop.StartAsync();
        await loop.Ended.Task.WaitAsync(TestContext.Current.CancellationToken);
        await goesOn.Task.WaitAsync(TestContext.Current.CancellationToken);
        Assert.Equal(2, Volatile.Read(ref counted));
        Assert.Equal(
            ["Loop failed with an internal error and will be restarted: the disk is full", "Loop was restarted, after 0.0 s and 1 failures"],
            ring.Get(new EventQuery()).Select(static reported => reported.Text));
        await loop.StopAsync();
    }

    [Fact]
    public async Task Work_that_ends_with_the_silo_is_not_an_internal_error()
    {
        using Loop loop = new(static (_, stopping) => Task.Delay(Timeout.Infinite, stopping));
        await loop.StartAsync();
        Assert.False(loop.Ended.Task.IsCompleted);
        await loop.StopAsync();
        Assert.True(loop.Ended.Task.IsCompleted);
        Assert.Equal(1, loop.Runs);
    }

    /// <summary>A loop with two parts, one of which only waits for cancellation.</summary>
    private sealed class Loop(Func<int, CancellationToken, Task> other) : SiloLoop, ISiloLifecycle
    {
        private ILifecycleObserver? _observer;

        /// <summary>Completes when the waiting part is canceled.</summary>
        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>The number of times that the work was started.</summary>
        public int Runs { get; private set; }

        public int HighestCompletedStage => 0;

        public int LowestStoppedStage => 0;

        protected override ILogger Logger => NullLogger.Instance;

        public Task StartAsync()
        {
            Participate(this);
            return _observer!.OnStart(CancellationToken.None);
        }

        public Task StopAsync() => _observer!.OnStop(CancellationToken.None);

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
        {
            _observer = observer;
            return this;
        }

        protected override Task RunAsync(CancellationToken stopping)
        {
            int run = ++Runs;
            return RunConcurrentlyAsync(stopping, WaitAsync, ending => other(run, ending));
        }

        private async Task WaitAsync(CancellationToken stopping)
        {
            await Task.Delay(Timeout.Infinite, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Ended.TrySetResult();
        }
    }
}
