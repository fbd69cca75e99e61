using System.Diagnostics;
using Grid.Transport.Telemetry;

namespace Grid.WorkQueues.Workers;

/// <summary>The stages of a worker's shutdown, in order.</summary>
/// <param name="Stopping">The worker receives no more jobs.</param>
/// <param name="CancelJobs">The worker cancels its handlers, and returns their jobs to the queue.</param>
/// <param name="Abandon">The worker ends, and leaves its remaining jobs to be recovered.</param>
internal readonly record struct ShutdownTokens(CancellationToken Stopping, CancellationToken CancelJobs, CancellationToken Abandon);

/// <summary>Runs the queue's maintenance and one session after another, each with a new lease.</summary>
internal static class Worker
{
    private static readonly TimeSpan CancellationTimeout = TimeSpan.FromSeconds(5);

    public static async Task RunAsync(WorkerContext context, JobRunner runner, CancellationToken stopping)
    {
        // The span that started the worker is not the parent of its calls.
        Activity.Current = null;
        GridSpans.IsBackground = true;
        using CancellationTokenSource cancelJobs = new(Timeout.InfiniteTimeSpan, context.Time);
        using CancellationTokenSource abandon = new(Timeout.InfiniteTimeSpan, context.Time);
        using CancellationTokenRegistration onStopping = stopping.Register(() =>
        {
            abandon.CancelAfter(context.Options.ShutdownTimeout + CancellationTimeout);
            cancelJobs.CancelAfter(context.Options.ShutdownTimeout);
        });
        using QueueMaintenance maintenance = new(context);
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        Task maintaining = maintenance.RunAsync(ending.Token);
        while (!stopping.IsCancellationRequested)
        {
            using WorkerLease lease = new(context);
            try
            {
                await lease.AcquireAsync(stopping).ConfigureAwait(false);
            }
            catch (ObjectDisposedException)
            {
                // The client is disposed, so no retry can succeed.
                await ending.CancelAsync().ConfigureAwait(false);
                break;
            }
            catch (Exception error)
            {
                await context.BackOffAsync(error, stopping).ConfigureAwait(false);
                continue;
            }

            using WorkerSession session = new(context, lease, runner, maintenance.Wake);
            await session.RunAsync(new ShutdownTokens(stopping, cancelJobs.Token, abandon.Token)).ConfigureAwait(false);
        }

        await maintaining.ConfigureAwait(false);
    }
}
