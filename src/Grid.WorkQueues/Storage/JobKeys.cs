using System.Security.Cryptography;
using System.Text;
using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>The markers that keep a caller's key from being enqueued twice. Thread-safe.</summary>
/// <param name="keyspace">The queue's keyspace.</param>
/// <param name="queue">The queue's name.</param>
/// <param name="period">The time for which a new marker outlasts its job.</param>
internal sealed class JobKeys(IKeyspace keyspace, string queue, TimeSpan period)
{
    /// <summary>The field with the job's first score among the delayed jobs, which saves a search.</summary>
    public const string DueField = "due";

    private const string PeriodField = "period";
    private const int KeyedVersion = 8;

    /// <summary>A marker expires even if its job seems unfinished, because a worker of version 0.4.0 does not release it.</summary>
    private static readonly TimeSpan MaxUnfinishedTime = TimeSpan.FromDays(365);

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

    /// <summary>Adds the step that frees a job's key at once.</summary>
    public void Release(GridBatch batch, Guid job)
    {
        if (job.Version == KeyedVersion)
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
            batch.Add(marker, one => ms > 0 ? one.ExpireAsync(TimeSpan.FromMilliseconds(ms)) : one.DeleteAsync());
        }
    }

    private static bool IsCompletedWithKey(Settlement settlement) =>
        settlement is { Outcome: JobOutcome.Completed, Job.Id.Version: KeyedVersion };
}
