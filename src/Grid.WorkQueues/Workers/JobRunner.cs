using System.Diagnostics;
using Grid.Client;
using Grid.Formats;
using Grid.WorkQueues.Storage;
using Grid.WorkQueues.Telemetry;

namespace Grid.WorkQueues.Workers;

/// <summary>Runs the handlers of one worker, and decides the outcome of each attempt. Thread-safe.</summary>
internal sealed class JobRunner(WorkerContext context, Func<StoredJob, CancellationToken, Task> handler)
{
    private int _running;

    /// <summary>Raised when a handler has returned.</summary>
    public event Action? SlotFreed;

    /// <summary>The number of unused slots. A handler that ignores its cancellation keeps its slot until it returns.</summary>
    public int FreeSlots => context.Options.MaxConcurrency - Volatile.Read(ref _running);

    /// <summary>Starts an attempt on the thread pool.</summary>
    /// <param name="entry">The delivered entry.</param>
    /// <param name="job">The job.</param>
    /// <param name="settle">Receives the outcome, once.</param>
    /// <param name="interrupted">Canceled when the worker loses its lease or its shutdown times out.</param>
    public void Start(StreamEntryId entry, StoredJob job, Action<Settlement> settle, CancellationToken interrupted)
    {
        Interlocked.Increment(ref _running);
        _ = RunAsync(entry, job, settle, interrupted);
    }

    private async Task RunAsync(StreamEntryId entry, StoredJob job, Action<Settlement> settle, CancellationToken interrupted)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        using Activity? span = context.Telemetry.StartProcess(job);
        long start = context.Time.GetTimestamp();
        TimeSpan? limit = context.Options.JobTimeout;
        using CancellationTokenSource? timeout = limit is null ? null : new(limit.Value, context.Time);
        using CancellationTokenSource? linked =
            timeout is null ? null : CancellationTokenSource.CreateLinkedTokenSource(interrupted, timeout.Token);
        CancellationToken token = linked?.Token ?? interrupted;

        // With a timeout, a handler that blocks its thread must not delay the outcome.
        Task handling = timeout is null ? InvokeAsync(job, token) : Task.Run(() => InvokeAsync(job, token), CancellationToken.None);
        Settlement settlement;
        try
        {
            await handling.WaitAsync(timeout?.Token ?? default).ConfigureAwait(false);
            settlement = new Settlement(entry, JobOutcome.Completed, job);
        }
        catch (OperationCanceledException) when (timeout is { IsCancellationRequested: true })
        {
            settlement = Fail(entry, job, new TimeoutException($"The handler did not finish within {limit}."), span);
        }
        catch (OperationCanceledException) when (interrupted.IsCancellationRequested)
        {
            settlement = new Settlement(entry, JobOutcome.Requeued, job);
        }
        catch (Exception error)
        {
            settlement = Fail(entry, job, error, span);
        }

        settle(settlement);
        await handling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Interlocked.Decrement(ref _running);
        SlotFreed?.Invoke();
        context.Telemetry.OnHandled(context.Time.GetElapsedTime(start));
    }

    private async Task InvokeAsync(StoredJob job, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        if (job.IsCorrupt)
            throw new JobRejectedException(job.Error);
        await handler(job, token).ConfigureAwait(false);
    }

    private Settlement Fail(StreamEntryId entry, StoredJob job, Exception error, Activity? span)
    {
        QueueTelemetry.SetError(span, error);
        bool isRejected = error is JobRejectedException;
        StoredJob failed = job.WithError(isRejected ? error.Message : $"{error.GetType().Name}: {error.Message}") with
        {
            Attempts = job.Attempts + 1,
        };
        if (isRejected || failed.Attempts >= context.Options.MaxAttempts)
        {
            context.Logger.DeadLettered(error, job.Id, context.Store.Name, failed.Error);
            return new Settlement(entry, JobOutcome.DeadLettered, failed);
        }

        Backoff backoff = new(context.Options.RetryDelay, context.Options.MaxRetryDelay);
        TimeSpan delay = backoff.GetDelay(failed.Attempts, Random.Shared.NextDouble());
        context.Logger.AttemptFailed(error, failed.Attempts, job.Id, context.Store.Name, delay);
        return new Settlement(entry, JobOutcome.Retried, failed, context.Time.GetUtcNow() + delay);
    }
}
