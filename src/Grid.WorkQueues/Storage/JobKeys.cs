using System.Security.Cryptography;
using System.Text;
using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>The markers of jobs that have a key or a schedule. They prevent duplicates, and locate their jobs. Thread-safe.</summary>
/// <remarks>A location is only a hint, because a marker that version 0.5.0 stored can be outdated.</remarks>
/// <param name="keyspace">The queue's keyspace.</param>
/// <param name="queue">The queue's name.</param>
/// <param name="period">The time for which a new marker outlasts its job.</param>
internal sealed class JobKeys(IKeyspace keyspace, string queue, TimeSpan period)
{
    /// <summary>The field with the job's score among the delayed jobs, or the approximate time of its entry in a stream.</summary>
    public const string DueField = "due";

    private const string PeriodField = "period";
    private const string StageField = "stage";
    private const int KeyedVersion = 8;

    /// <summary>A marker expires even if its job seems unfinished, so that a lost job does not hold its key forever.</summary>
    private static readonly TimeSpan MaxUnfinishedTime = TimeSpan.FromDays(365);

    /// <summary>The time in which a worker learns of an aborted job and renews its marker.</summary>
    private static readonly TimeSpan AbortTime = TimeSpan.FromSeconds(5);

    /// <summary>Returns whether an ID comes from <see cref="IdOf"/>. Only recurring jobs that 0.5.0 stored then lack a marker.</summary>
    public static bool HasMarker(Guid job) => job.Version == KeyedVersion;

    /// <summary>Returns the ID of the job with a key. Stored data depends on this function.</summary>
    public static Guid IdOf(string queue, string key)
    {
        Span<byte> hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{queue}/{key}"));
        hash[6] = (byte)((hash[6] & 0x0F) | (KeyedVersion << 4));
        hash[8] = (byte)((hash[8] & 0x3F) | 0x80);
        return new Guid(hash[..16], bigEndian: true);
    }

    public static TimeSpan LifetimeOf(TimeSpan delay) =>
        delay + MaxUnfinishedTime < GridLimits.TimeToLiveMax ? delay + MaxUnfinishedTime : GridLimits.TimeToLiveMax;

    public GridHash<string, long> MarkerOf(Guid job) => keyspace.GetHash<string, long>($"{{{queue}}}:key:{job:N}");

    /// <summary>Returns the contents of a new job's marker.</summary>
    public KeyValuePair<string, long>[] CreateMarker(double due) => [new(DueField, (long)due), new(PeriodField, (long)period.TotalMilliseconds)];

    public async Task<JobMarker?> ReadAsync(Guid job, CancellationToken token)
    {
        GridValue<long>[] fields = await MarkerOf(job).GetManyAsync([DueField, StageField], default, token).ConfigureAwait(false);
        return fields[0].TryGet(out long time) ? new JobMarker((JobStage)fields[1].OrElse(0), time) : null;
    }

    /// <summary>Adds the steps that record where a job goes.</summary>
    public void Track(GridBatch batch, Guid job, JobStage stage, DateTimeOffset time)
    {
        if (!HasMarker(job))
            return;
        KeyValuePair<string, long>[] fields = [new(DueField, (long)QueueStore.ScoreOf(time)), new(StageField, (long)stage)];
        batch.Add(MarkerOf(job), marker => marker.SetManyAsync(fields));
        batch.Add(MarkerOf(job), static marker => marker.ExpireAsync(MaxUnfinishedTime));
    }

    /// <summary>Frees a canceled job's key. A marker that lingers holds back the next occurrence while the handler stops.</summary>
    public void ReleaseCanceled(IGridTransaction transaction, Guid job, bool lingers)
    {
        if (lingers)
            transaction.Add(MarkerOf(job), static marker => marker.SetAsync(StageField, (long)JobStage.Finished));
        transaction.Add(MarkerOf(job), marker => lingers ? marker.ExpireAsync(AbortTime) : marker.DeleteAsync());
    }

    /// <summary>Extends a lingering marker, because the job's handler is still running.</summary>
    public async Task RenewAbortedAsync(Guid job, CancellationToken token)
    {
        if (await ReadAsync(job, token).ConfigureAwait(false) is { Stage: JobStage.Finished })
            await MarkerOf(job).ExpireAsync(AbortTime, cancellationToken: token).ConfigureAwait(false);
    }

    /// <summary>Adds the step that frees a job's key at once.</summary>
    public void Release(GridBatch batch, Guid job)
    {
        if (HasMarker(job))
            batch.Add(MarkerOf(job), static marker => marker.DeleteAsync());
    }

    /// <summary>Adds the steps that free the keys of completed jobs after their producers' periods.</summary>
    public async ValueTask ReleaseCompletedAsync(GridBatch batch, List<Settlement> settlements, CancellationToken token)
    {
        if (!settlements.Exists(IsCompletedWithKey))
            return;
        GridHash<string, long>[] markers = [.. settlements.Where(IsCompletedWithKey).Select(settlement => MarkerOf(settlement.Job.Id))];
        GridBatch read = new();
        GridBatchValue<GridValue<long>>[] periods = [.. markers.Select(marker => read.Add(marker, static one => one.GetAsync(PeriodField)))];
        await read.ExecuteAsync(default, token).ConfigureAwait(false);
        foreach ((GridHash<string, long> marker, GridBatchValue<GridValue<long>> stored) in markers.Zip(periods))
        {
            long ms = stored.Value.OrElse(0);
            batch.Add(marker, static one => one.SetAsync(StageField, (long)JobStage.Finished));
            batch.Add(marker, one => ms > 0 ? one.ExpireAsync(TimeSpan.FromMilliseconds(ms)) : one.DeleteAsync());
        }
    }

    private static bool IsCompletedWithKey(Settlement settlement) =>
        settlement is { Outcome: JobOutcome.Completed, Job.Id.Version: KeyedVersion };
}

/// <summary>The stages that a marker stores.</summary>
internal enum JobStage
{
    /// <summary>The job is delayed, ready or running.</summary>
    Queued = 0,
    DeadLetter = 1,
    Finished = 2,
}

/// <summary>A job's stage, and its <see cref="JobKeys.DueField"/> as a Unix time in milliseconds.</summary>
internal readonly record struct JobMarker(JobStage Stage, long TimeMs);
