using Grid.Admin.Data;
using Grid.Client;
using Grid.WorkQueues;

namespace Grid.Admin.Queues;

/// <summary>A job as the admin page and <c>grid queue</c> show it. Its error and the start of its payload are user data.</summary>
internal sealed record ShownJob(Guid Id, string State, DateTimeOffset DueAt, int Attempts, string? LastError, string Payload);

/// <summary>A recurring job as the admin page and <c>grid queue</c> show it.</summary>
internal sealed record ShownSchedule(string Name, string Cron, string TimeZone, string Missed, DateTimeOffset NextAt);

/// <summary>The jobs of a work queue, as the admin page and <c>grid queue</c> use them.</summary>
/// <remarks>Invalid input throws <see cref="ArgumentException"/>, and an impossible change <see cref="GridConflictException"/>.</remarks>
internal sealed class InspectedJobs(IGrid grid, string name, CancellationToken token)
{
    private const int MaxPayloadBytes = 2048;

    private WorkQueue Queue => grid.GetWorkQueue(name);

    /// <summary>Lists the waiting jobs, or the job with an ID or key.</summary>
    public async Task<ShownJob[]> ListAsync(string? id, int count) =>
        id is null ? [.. (await Queue.GetWaitingJobsAsync(count, token)).Select(Show)] : [Show(await FindAsync(id))];

    public async Task CancelAsync(string id)
    {
        if (!await Queue.CancelJobAsync((await FindAsync(id)).Id, token))
            throw new GridConflictException("the job is running, has finished or is a dead letter. Only a waiting job can be canceled");
    }

    public async Task<ShownSchedule[]> ListSchedulesAsync() => [.. (await Queue.GetRecurringJobsAsync(token)).Select(static one =>
        new ShownSchedule(one.Name, one.Schedule.Cron, one.Schedule.TimeZone, $"{one.Schedule.Missed}", one.NextAt))];

    public async Task UnscheduleAsync(string schedule)
    {
        if (!await Queue.RemoveRecurringJobAsync(schedule, token))
            throw new GridConflictException("the queue has no recurring job of that name");
    }

    public Task PauseAsync() => Queue.PauseAsync(token);

    public Task ResumeAsync() => Queue.ResumeAsync(token);

    private static ShownJob Show(JobInfo job)
    {
        string payload = ShownBytes.Of(job.Payload.Span, MaxPayloadBytes).Text + (job.Payload.Length > MaxPayloadBytes ? "…" : "");
        return new ShownJob(job.Id, $"{job.State}", job.DueAt, job.Attempts, job.LastError, payload);
    }

    /// <summary>A key can look like an ID.</summary>
    private async Task<JobInfo> FindAsync(string idOrKey) =>
        (Guid.TryParse(idOrKey, out Guid id) ? await Queue.GetJobAsync(id, token) : null)
        ?? await Queue.GetJobAsync(Queue.GetJobId(idOrKey), token)
        ?? throw new GridConflictException("the queue has no job with that ID or key. It may have finished");
}
