using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>The unfinished jobs and the last outcomes of each schedule. Its steps ignore other jobs. Thread-safe.</summary>
internal sealed class ScheduleRuns(IKeyspace keyspace, QueueStore queue)
{
    private static readonly StreamAppendOptions KeepLatest = new() { MaxLength = 10 };

    /// <summary>Exceeds the interval of a yearly job. The keys expire, because a job can outlast its schedule.</summary>
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(400);

    /// <summary>Returns the tag of a schedule's jobs. Stored data depends on this function.</summary>
    public static JobTag TagOf(string schedule) =>
        new(JobTag.Recurring, BinaryPrimitives.ReadInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(schedule))));

    public void OnQueued(GridBatch batch, StoredJob job)
    {
        if (!job.Tag.IsRecurring)
            return;
        batch.Add(UnfinishedOf(job.Tag), unfinished => unfinished.AddAsync(job.Id));
        batch.Add(UnfinishedOf(job.Tag), static unfinished => unfinished.ExpireAsync(Lifetime));
    }

    public void OnFinished(GridBatch batch, StoredJob job, JobRunOutcome outcome)
    {
        if (!job.Tag.IsRecurring)
            return;
        batch.Add(UnfinishedOf(job.Tag), unfinished => unfinished.RemoveAsync(job.Id));
        batch.Add(OutcomesOf(job.Tag), outcomes => outcomes.AppendAsync(Encode(job, outcome), KeepLatest));
        batch.Add(OutcomesOf(job.Tag), static outcomes => outcomes.ExpireAsync(Lifetime));
    }

    /// <summary>A running job counts as unfinished until its marker expires.</summary>
    public void OnCanceled(IGridTransaction transaction, StoredJob job, bool isRunning)
    {
        if (!job.Tag.IsRecurring)
            return;
        if (!isRunning)
            transaction.Add(UnfinishedOf(job.Tag), unfinished => unfinished.RemoveAsync(job.Id));
        transaction.Add(OutcomesOf(job.Tag), outcomes => outcomes.AppendAsync(Encode(job, JobRunOutcome.Canceled), KeepLatest));
        transaction.Add(OutcomesOf(job.Tag), static outcomes => outcomes.ExpireAsync(Lifetime));
    }

    public void DeleteOutcomes(GridBatch batch, string schedule) => batch.Add(OutcomesOf(TagOf(schedule)), static all => all.DeleteAsync());

    public async Task<JobRun[]> GetLatestAsync(string schedule, CancellationToken token) => Array.ConvertAll(
        await OutcomesOf(TagOf(schedule)).RangeAsync(descending: true, cancellationToken: token).ConfigureAwait(false), Decode);

    /// <summary>Returns an unfinished job's ID, or null. It verifies each job, because the stored set can list finished ones.</summary>
    public async Task<Guid?> FindUnfinishedAsync(string schedule, CancellationToken token)
    {
        GridSet<Guid> unfinished = UnfinishedOf(TagOf(schedule));
        await foreach (Guid id in unfinished.ScanAsync(cancellationToken: token).ConfigureAwait(false))
        {
            if (await IsUnfinishedAsync(id, token).ConfigureAwait(false))
                return id;
            await unfinished.RemoveAsync(id, default, token).ConfigureAwait(false);
        }

        return null;
    }

    private static byte[] Encode(StoredJob job, JobRunOutcome outcome) =>
        (job.WithError(job.Error) with { Tag = default, Payload = new[] { (byte)outcome } }).Encode();

    private static JobRun Decode(GridStreamEntry<byte[]> entry)
    {
        StoredJob job = StoredJob.From(entry);
        return new JobRun
        {
            JobId = job.Id,
            Outcome = (JobRunOutcome)job.Payload.Span[0],
            ScheduledAt = job.EnqueuedAt,
            FinishedAt = DateTimeOffset.FromUnixTimeMilliseconds((long)entry.Id.Milliseconds),
            FailedAttempts = job.Attempts,
            LastError = job.Error.Length == 0 ? null : job.Error,
        };
    }

    private async Task<bool> IsUnfinishedAsync(Guid id, CancellationToken token) =>
        await queue.Keys.ReadAsync(id, token).ConfigureAwait(false) switch
        {
            null => false,

            // The job was aborted, and its handler may still be stopping.
            { Stage: JobStage.Finished } => true,
            _ => await queue.Search.FindAsync(id, token).ConfigureAwait(false) is { State: not JobState.DeadLetter },
        };

    private GridSet<Guid> UnfinishedOf(JobTag tag) => keyspace.GetSet<Guid>($"{{{queue.Name}}}:unfinished:{tag.Number:x16}");

    private GridStream<byte[]> OutcomesOf(JobTag tag) => keyspace.GetStream<byte[]>($"{{{queue.Name}}}:runs:{tag.Number:x16}");
}
