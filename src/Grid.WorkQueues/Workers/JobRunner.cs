using System.Diagnostics;
using Grid.Client;
using Grid.Formats;
using Grid.Transport.Telemetry;
using Grid.WorkQueues.Storage;
using Grid.WorkQueues.Telemetry;

namespace Grid.WorkQueues.Workers;

/// <summary>Runs the handlers of one worker, and decides the outcome of each attempt. Thread-safe.</summary>
internal sealed class JobRunner(WorkerContext context, Func<StoredJob, CancellationToken, Task> handler)
{
    /// <summary>The time that a handler has to return after its cancellation. It is shorter than a stopping worker waits.</summary>
    private static readonly TimeSpan CancellationGrace = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(1);

    /// <summary>The delay of a job that has met back pressure, or a worker that cannot deserialize it.</summary>
    private static readonly TimeSpan PostponementDelay = TimeSpan.FromSeconds(2);

    private int _running;
    private int _stuck;

    /// <summary>Raised when a handler has returned or has lost its slot.</summary>
    public event Action? SlotFreed;

    /// <summary>The number of unused slots. As many stuck handlers as there are slots run without one, and further ones keep theirs.</summary>
    public int FreeSlots => MaxConcurrency - Volatile.Read(ref _running) + Math.Min(Volatile.Read(ref _stuck), MaxConcurrency);

    private int MaxConcurrency => context.Options.MaxConcurrency;

    /// <summary>Starts an attempt on the thread pool.</summary>
    /// <param name="entry">The delivered entry.</param>
    /// <param name="job">The job.</param>
    /// <param name="settle">Receives the outcome, once.</param>
    /// <param name="session">Canceled when the worker loses its lease or its shutdown times out.</param>
    /// <param name="aborted">Canceled when a caller has aborted the job.</param>
    public void Start(StreamEntryId entry, StoredJob job, Action<Settlement> settle, CancellationToken session, CancellationToken aborted)
    {
        Interlocked.Increment(ref _running);
        _ = RunAsync(entry, job, settle, session, aborted);
    }

    private async Task RunAsync(
        StreamEntryId entry, StoredJob job, Action<Settlement> settle, CancellationToken session, CancellationToken aborted)
    {
        using CancellationTokenSource interruption = CancellationTokenSource.CreateLinkedTokenSource(session, aborted);
        CancellationToken interrupted = interruption.Token;
        using Activity? span = context.Telemetry.StartProcess(job);
        long start = context.Time.GetTimestamp();
        TimeSpan? limit = context.Options.JobTimeout;
        using CancellationTokenSource? timeout = limit is null ? null : new(limit.Value, context.Time);
        using CancellationTokenSource? linked =
            timeout is null ? null : CancellationTokenSource.CreateLinkedTokenSource(interrupted, timeout.Token);
        CancellationToken token = linked?.Token ?? interrupted;

        // A handler that blocks its thread must not delay the outcome.
        Task handling = Task.Run(() => InvokeAsync(job, token), CancellationToken.None);
        await handling.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Task grace = handling.WaitAsync(CancellationGrace, context.Time, CancellationToken.None);
        bool hasTimedOut = timeout is { IsCancellationRequested: true } && !handling.IsCompletedSuccessfully;

        // The end of a recurring job admits the next one, which must not overlap a handler that is still stopping.
        if (job.Tag.IsRecurring && aborted.IsCancellationRequested)
            _ = HoldScheduleAsync(handling, job, session);
        else if (job.Tag.IsRecurring)
            await grace.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (hasTimedOut)
            settle(Fail(entry, job, new TimeoutException($"The handler did not finish within {limit}."), span));
        else
            settle(await GetOutcomeAsync(entry, job, grace, span, interrupted).ConfigureAwait(false));
        await grace.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!handling.IsCompleted)
            await WatchStuckAsync(handling, job).ConfigureAwait(false);
        Interlocked.Decrement(ref _running);
        SlotFreed?.Invoke();
        context.Telemetry.OnHandled(context.Time.GetElapsedTime(start));
    }

    private async ValueTask<Settlement> GetOutcomeAsync(
        StreamEntryId entry, StoredJob job, Task handling, Activity? span, CancellationToken interrupted)
    {
        try
        {
            await handling.ConfigureAwait(false);
            return new Settlement(entry, JobOutcome.Completed, job);
        }
        catch (Exception error) when (interrupted.IsCancellationRequested && error is not JobRejectedException)
        {
            // Libraries report a cancellation with exceptions of their own, so the type says nothing.
            return new Settlement(entry, JobOutcome.Requeued, job);
        }
        catch (Exception error) when (IsBackPressure(error) || AwaitsDeployment(job, error))
        {
            StoredJob postponed = job.WithError(error.Message);
            if (job.Error.Length == 0)
                context.Logger.Postponed(error, job.Id, context.Store.Name);
            return new Settlement(entry, JobOutcome.Retried, postponed, context.Time.GetUtcNow() + PostponementDelay);
        }
        catch (Exception error)
        {
            return Fail(entry, job, error, span);
        }
    }

    private static bool IsBackPressure(Exception? error) =>
        error is GridOverloadedException or GridCommandException { Code: "LOADING" }
        || (error is not (null or JobRejectedException) && IsBackPressure(error.InnerException));

    private bool AwaitsDeployment(StoredJob job, Exception error) =>
        error is UnreadableJobException && context.Time.GetUtcNow() - job.EnqueuedAt < context.Options.UnreadableJobTimeout;

    /// <summary>Keeps an aborted job unfinished for its schedule until the handler returns. The next renewal retries a failed one.</summary>
    private async Task HoldScheduleAsync(Task handling, StoredJob job, CancellationToken session)
    {
        while (!handling.IsCompleted && !session.IsCancellationRequested)
        {
            await context.Store.Keys.RenewAbortedAsync(job.Id, session).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await handling.WaitAsync(RenewalInterval, context.Time, session).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Reports a handler that ignores its cancellation until it returns.</summary>
    private async Task WatchStuckAsync(Task handling, StoredJob job)
    {
        Interlocked.Increment(ref _stuck);
        context.Telemetry.OnStuck(1);
        SlotFreed?.Invoke();
        while (!handling.IsCompleted)
        {
            int usable = Math.Min(MaxConcurrency, (2 * MaxConcurrency) - Volatile.Read(ref _stuck));
            context.Logger.HandlerStuck(job.Id, context.Store.Name, usable, MaxConcurrency);
            await handling.WaitAsync(ReportInterval, context.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        context.Telemetry.OnStuck(-1);
        Interlocked.Decrement(ref _stuck);
    }

    private async Task InvokeAsync(StoredJob job, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        if (job.IsCorrupt)
            throw new JobRejectedException(job.Error);
        GridSpans.IsBackground = false;
        await handler(job, token).ConfigureAwait(false);
    }

    private Settlement Fail(StreamEntryId entry, StoredJob job, Exception error, Activity? span)
    {
        QueueTelemetry.SetError(span, error);
        bool isRejected = error is JobRejectedException or UnreadableJobException;
        StoredJob failed = job.WithError(isRejected ? error.Message : $"{error.GetType().Name}: {error.Message}") with
        {
            Attempts = job.Attempts + 1,
        };
        if (isRejected || failed.Attempts >= context.Options.MaxAttempts)
        {
            context.Logger.DeadLettered(error, job.Id, context.Store.Name, failed.Error);
            return new Settlement(entry, JobOutcome.DeadLettered, failed.WithError(failed.Error, error.ToString()));
        }

        Backoff backoff = new(context.Options.RetryDelay, context.Options.MaxRetryDelay);
        TimeSpan delay = backoff.GetDelay(failed.Attempts, Random.Shared.NextDouble());
        context.Logger.AttemptFailed(error, failed.Attempts, job.Id, context.Store.Name, delay);
        return new Settlement(entry, JobOutcome.Retried, failed, context.Time.GetUtcNow() + delay);
    }
}

/// <summary>This worker cannot deserialize the value of a job.</summary>
internal sealed class UnreadableJobException(string message, Exception cause) : Exception(message, cause);
