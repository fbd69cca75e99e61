using System.Security.Cryptography;
using System.Text;
using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>The markers that keep a caller's key from being enqueued twice. Thread-safe.</summary>
/// <param name="keyspace">The queue's keyspace.</param>
/// <param name="queue">The queue's name.</param>
/// <param name="period">The time for which a marker outlasts its job.</param>
internal sealed class JobKeys(IKeyspace keyspace, string queue, TimeSpan period)
{
    /// <summary>The field with the job's first score among the delayed jobs, which saves a search.</summary>
    public const string DueField = "due";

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

    /// <summary>Adds the step that frees a job's key: after the period if the job has completed, and otherwise at once.</summary>
    public void Release(GridBatch batch, Guid job, bool hasCompleted)
    {
        if (job.Version == KeyedVersion)
            batch.Add(MarkerOf(job), marker => hasCompleted && period > TimeSpan.Zero ? marker.ExpireAsync(period) : marker.DeleteAsync());
    }
}
