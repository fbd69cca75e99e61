using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Producers;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;
using Grid.Formats;
using Grid.Transport.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Serialization;

namespace Grid.DurableStreams.Provider;

/// <summary>The services that the parts of one provider share. Thread-safe.</summary>
/// <remarks>
/// Retry delays, retention and ages use the grid's clock, which a test can fake. Checkpoints, handovers and the retries of failed I/O use
/// the system's clock, so that they continue while a fake clock is stopped.
/// </remarks>
internal sealed class ProviderContext
{
    /// <summary>The time that a stopping provider waits for each of its last steps. The grid may already have stopped.</summary>
    public static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    private const int FailuresPerLogMessage = 32;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(20, 2000);

    private readonly CancellationToken _hostStopping;
    private readonly Lazy<bool> _hasCallFilters;
    private volatile bool _arePartitionsChecked;

    public ProviderContext(IServiceProvider services, IGrid grid, string name, DurableStreamOptions options)
    {
        _hostStopping = services.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        _hasCallFilters = new Lazy<bool>(() => CallFilters.ExistIn(services));
        Name = name;
        Options = options;
        Time = grid.TimeProvider;
        Store = new ProviderStore(grid, name, options.Durability);
        Partitions = [.. Enumerable.Range(0, options.PartitionCount).Select(Store.GetPartition)];
        Serializer = new EventSerializer(services.GetRequiredService<Serializer>(), Store.TypeGuard, name);
        Telemetry = new StreamTelemetry(name, services.GetService<IMeterFactory>());
        Logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("Grid.DurableStreams");
    }

    public string Name { get; }

    public DurableStreamOptions Options { get; }

    public TimeProvider Time { get; }

    public ProviderStore Store { get; }

    public PartitionStore[] Partitions { get; }

    public EventSerializer Serializer { get; }

    public StreamTelemetry Telemetry { get; }

    public ILogger Logger { get; }

    /// <summary>See <see cref="CallFilters"/>. They are resolved late, because a filter can depend on the provider.</summary>
    public bool HasCallFilters => _hasCallFilters.Value;

    /// <summary>Whether the host is shutting down, which can make any handler fail.</summary>
    public bool IsStopping => _hostStopping.IsCancellationRequested;

    /// <summary>Returns the delay after consecutive failures of I/O.</summary>
    public static TimeSpan BackoffAfter(int failures) => Backoff.GetDelay(failures, Random.Shared.NextDouble());

    /// <summary>Limits the log messages of a lasting failure to about one a minute.</summary>
    public static bool ShouldLog(int failures) => failures % FailuresPerLogMessage == 1;

    /// <summary>Starts a loop without the caller's scheduler, request context or span. Its calls start no traces.</summary>
    public static Task RunInBackground(Func<Task> loop)
    {
        using (ExecutionContext.SuppressFlow())
            return Task.Run(RunAsync);

        Task RunAsync()
        {
            GridSpans.IsBackground = true;
            return loop();
        }
    }

    public PartitionStore PartitionOf(StreamId stream) => Partitions[ProviderStore.PartitionOf(stream, Partitions.Length)];

    /// <summary>Checks once that the grid has this process's number of partitions. Call this before using one.</summary>
    public async ValueTask CheckPartitionsAsync()
    {
        if (_arePartitionsChecked)
            return;
        await Store.CheckPartitionsAsync(Partitions.Length, default).ConfigureAwait(false);
        _arePartitionsChecked = true;
    }

    /// <summary>Repeats a step until it succeeds, because no caller could handle its error.</summary>
    /// <param name="step">Describes the step for the log, as in "read a partition".</param>
    /// <param name="run">Runs the step.</param>
    /// <param name="token">Ends the retries.</param>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<T> RetryAsync<T>(string step, Func<Task<T>> run, CancellationToken token)
    {
        for (int failures = 1; ; failures++)
        {
            try
            {
                return await run().ConfigureAwait(false);
            }
            catch (Exception error)
            {
                token.ThrowIfCancellationRequested();
                if (ShouldLog(failures))
                    Logger.StepFailed(error, Name, step);
            }

            await Task.Delay(BackoffAfter(failures), token).ConfigureAwait(false);
        }
    }

    /// <inheritdoc cref="RetryAsync{T}"/>
    public Task RetryAsync(string step, Func<Task> run, CancellationToken token) => RetryAsync(
        step,
        async () =>
        {
            await run().ConfigureAwait(false);
            return true;
        },
        token);

    /// <summary>Runs a step of a shutdown once, within <see cref="StopTimeout"/>, and only logs its failure.</summary>
    public async Task TryWhileStoppingAsync(string step, Func<CancellationToken, Task> run)
    {
        using CancellationTokenSource timeout = new(StopTimeout);
        try
        {
            await run(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is GridException or OperationCanceledException or ObjectDisposedException)
        {
            Logger.StopStepFailed(error, Name, step);
        }
    }
}
