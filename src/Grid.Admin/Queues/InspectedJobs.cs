using Grid.Admin.Data;
using Grid.Client;
using Grid.WorkQueues;

namespace Grid.Admin.Queues;

/// <summary>A job as the admin page and <c>grid queue</c> show it. Its error and the start of its payload are user data.</summary>
internal sealed record ShownJob(Guid Id, string State, DateTimeOffset DueAt, int Attempts, string? LastError, string Payload);

/// <summary>A recurring job as the admin page and <c>grid queue</c> show it.</summary>
internal sealed record ShownSchedule(
    string Name, string Cron, string TimeZone, string Missed, DateTimeOffset NextAt, bool PreventOverlap, ShownRun[] LastRuns);

/// <summary>A finished job of a schedule. Its error is user data.</summary>
internal sealed record ShownRun(
    Guid Id, string Outcome, DateTimeOffset ScheduledAt, DateTimeOffset FinishedAt, int Attempts, string? LastError);

/// <summary>A job that a worker holds. Its worker, its error and the start of its payload are user data.</summary>
internal sealed record ShownRunningJob(Guid Id, string Worker, double DurationSeconds, int Attempts, string? LastError, string Payload);

/// <summary>The jobs of a work queue, as the admin page and <c>grid queue</c> use them.</summary>
/// <remarks>Invalid input throws <see cref="ArgumentException"/>, and an impossible change <see cref="GridConflictException"/>.</remarks>
internal sealed class InspectedJobs(IGrid grid, string name, CancellationToken token)
{
    private const int MaxPayloadBytes = 2048;
    private const string NoSchedule = "the queue has no recurring job of that name";

    private WorkQueue Queue => grid.GetWorkQueue(name);

    /// <summary>Lists the waiting jobs, or the job with an ID or key.</summary>
    public async Task<ShownJob[]> ListAsync(string? id, int count) =>
        id is null ? [.. (await Queue.GetWaitingJobsAsync(count, token)).Select(Show)] : [Show(await FindAsync(id))];

    public async Task<ShownRunningJob[]> ListRunningAsync(int count) => [.. (await Queue.GetRunningJobsAsync(count, token)).Select(Show)];

    public async Task<QueueChange> CancelAsync(string id) => await Queue.AbortJobAsync((await FindAsync(id)).Id, token) switch
    {
        null => throw new GridConflictException("the job has finished or is a dead letter"),
        JobState.Running => new("the job was running. It gets no further attempt, but its handler stops only if it observes its token."),
        _ => new(),
    };

    public async Task<QueueChange> CancelWaitingAsync(string id) => await Queue.CancelJobAsync((await FindAsync(id)).Id, token)
        ? new QueueChange()
        : throw new GridConflictException("the job is running, has finished or is a dead letter");

    public async Task<ShownSchedule[]> ListSchedulesAsync() => [.. (await Queue.GetRecurringJobsAsync(token)).Select(Show)];

    public async Task<ShownRun[]> ListRunsAsync(string schedule) =>
        Array.Find(await ListSchedulesAsync(), one => one.Name == schedule)?.LastRuns ?? throw new GridConflictException(NoSchedule);

    public async Task<QueueChange> TriggerAsync(string schedule)
    {
        WorkQueueStatus status = await Queue.GetStatusAsync(token);
        Guid id = await Queue.TriggerRecurringJobAsync(schedule, token) ?? throw new GridConflictException(NoSchedule);
        return new(status.IsPaused ? "the queue is paused, so the job waits until you resume it." : null, id);
    }

    public async Task<QueueChange> UnscheduleAsync(string schedule)
    {
        if (!await Queue.RemoveRecurringJobAsync(schedule, token))
            throw new GridConflictException(NoSchedule);
        bool isEmpty = await Queue.GetStatusAsync(token) is { Ready: 0, Running: 0, Delayed: 0 };
        return new(isEmpty ? null : "the queue has unfinished jobs. Any that this schedule has added still run, unless you cancel them.");
    }

    public async Task<QueueChange> PauseAsync()
    {
        await Queue.PauseAsync(token);
        return new();
    }

    public async Task<QueueChange> ResumeAsync()
    {
        await Queue.ResumeAsync(token);
        return new();
    }

    private static ShownJob Show(JobInfo job) => new(job.Id, $"{job.State}", job.DueAt, job.Attempts, job.LastError, PayloadOf(job));

    private static ShownRunningJob Show(RunningJob one) =>
        new(one.Job.Id, one.Worker, one.Duration.TotalSeconds, one.Job.Attempts, one.Job.LastError, PayloadOf(one.Job));

    private static ShownRun Show(JobRun run) =>
        new(run.JobId, $"{run.Outcome}", run.ScheduledAt, run.FinishedAt, run.FailedAttempts, run.LastError);

    private static ShownSchedule Show(RecurringJob one)
    {
        JobSchedule rule = one.Schedule;
        return new(one.Name, rule.Cron, rule.TimeZone, $"{rule.Missed}", one.NextAt, rule.PreventOverlap, [.. one.LastRuns.Select(Show)]);
    }

    private static string PayloadOf(JobInfo job) =>
        ShownBytes.Of(job.Payload.Span, MaxPayloadBytes).Text + (job.Payload.Length > MaxPayloadBytes ? "…" : "");

    /// <summary>A key can look like an ID. No job has a random UUID (version 4), so that needs no search.</summary>
    private async Task<JobInfo> FindAsync(string idOrKey) =>
        (Guid.TryParse(idOrKey, out Guid id) && id.Version != 4 ? await Queue.GetJobAsync(id, token) : null)
        ?? await Queue.GetJobAsync(Queue.GetJobId(idOrKey), token)
        ?? throw new GridConflictException("the queue has no job with that ID or key. It may have finished");
}
