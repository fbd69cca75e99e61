using Grid.Client;
using Grid.WorkQueues.Storage;

namespace Grid.WorkQueues;

/// <summary>Inspects and manages a work queue, without knowing the type of its jobs.</summary>
/// <remarks>
/// An instance is a thread-safe reference that holds no data. Its methods throw the exceptions of <see cref="IKeyspace"/>.
/// </remarks>
public class WorkQueue
{
    /// <summary>The prefix of every queue's keyspace, which the queue's name follows.</summary>
    public const string KeyspacePrefix = "grid-queue:";

    /// <summary>The maximum size of a serialized value, in bytes.</summary>
    public const int MaxPayloadBytes = 256 * 1024;

    private const int MaxNameLength = 100;
    private const int MaxKeyLength = 1000;

    private readonly JobCanceler _canceler;

    internal WorkQueue(IGrid grid, string name, WorkQueueOptions options)
    {
        ArgumentNullException.ThrowIfNull(grid);
        Validate(name, options);
        Name = name;

        // The client's default read mode could return a stale lease or guard.
        KeyspaceOptions calls = new() { Durability = options.Durability, ReadMode = ReadMode.Linearizable };
        Store = new QueueStore(grid.GetKeyspace(KeyspaceName, calls), name, grid.TimeProvider, options.DeduplicationPeriod);
        _canceler = new JobCanceler(grid, Store);
    }

    /// <summary>Gets the queue's name.</summary>
    public string Name { get; }

    /// <summary>Gets the name of the queue's keyspace, to which permissions and size limits apply.</summary>
    public string KeyspaceName => KeyspacePrefix + Name;

    internal QueueStore Store { get; }

    /// <summary>Counts the jobs in one atomic read. It needs no running worker.</summary>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public Task<WorkQueueStatus> GetStatusAsync(CancellationToken cancellationToken = default) => Store.GetStatusAsync(cancellationToken);

    /// <summary>Lists dead letters, oldest first.</summary>
    /// <param name="after">The ID after which to start. The default value is the start of the list.</param>
    /// <param name="count">The maximum number of dead letters, from 1 to 200.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public async Task<IReadOnlyList<DeadLetter>> GetDeadLettersAsync(
        StreamEntryId after = default, int count = 100, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, QueueStore.MaxBatchJobs);
        GridStreamEntry<byte[]>[] entries =
            await Store.DeadLetters.ReadAsync(after, count, default, cancellationToken).ConfigureAwait(false);
        return [.. entries.Select(ToDeadLetter)];
    }

    /// <summary>Moves a dead letter to the end of the queue, with its job ID and a full set of attempts.</summary>
    /// <param name="id">The dead letter's <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the dead letter does not exist. Of concurrent calls for one dead letter, one returns true.</returns>
    public Task<bool> ReplayDeadLetterAsync(StreamEntryId id, CancellationToken cancellationToken = default) =>
        Store.RemoveDeadLetterAsync(id, replay: true, cancellationToken);

    /// <summary>Deletes a dead letter.</summary>
    /// <param name="id">The dead letter's <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the dead letter does not exist.</returns>
    public Task<bool> DeleteDeadLetterAsync(StreamEntryId id, CancellationToken cancellationToken = default) =>
        Store.RemoveDeadLetterAsync(id, replay: false, cancellationToken);

    /// <summary>Returns the ID that a job with a key has in this queue. This method sends no request.</summary>
    /// <param name="key">The key that is passed to <c>TryEnqueueAsync</c>.</param>
    /// <exception cref="ArgumentException">The key is invalid.</exception>
    public Guid GetJobId(string key)
    {
        ValidateKey(key, nameof(key));
        Guid id = JobKeys.IdOf(Name, key);
        RecentKeyIds.Add(id);
        return id;
    }

    /// <summary>Finds an unfinished job or a dead letter.</summary>
    /// <remarks>
    /// To find a job by its key, pass the result of <see cref="GetJobId"/> directly. For other IDs, it can read all ready jobs.
    /// </remarks>
    /// <param name="id">The job's ID.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>Null if the job has completed, was canceled or never existed.</returns>
    public async Task<JobInfo?> GetJobAsync(Guid id, CancellationToken cancellationToken = default) =>
        (await Store.Search.FindAsync(id, cancellationToken).ConfigureAwait(false))?.ToInfo();

    /// <summary>Deletes a ready or delayed job, and frees its key. It finds the job as <see cref="GetJobAsync"/> does.</summary>
    /// <param name="id">The job's ID.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if no worker will receive the job. False if it is running, is a dead letter or does not exist.</returns>
    public async Task<bool> CancelJobAsync(Guid id, CancellationToken cancellationToken = default) =>
        await _canceler.CancelAsync(id, includesRunning: false, cancellationToken).ConfigureAwait(false) is not null;

    /// <summary>Cancels a job as <see cref="CancelJobAsync"/> does, even if it is running. It gets no further attempt.</summary>
    /// <remarks>The handler's token is canceled within about a second. The handler may have done some or all of its work.</remarks>
    /// <param name="id">The job's ID.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The state in which the job was deleted, or null if it is a dead letter or does not exist.</returns>
    public Task<JobState?> AbortJobAsync(Guid id, CancellationToken cancellationToken = default) =>
        _canceler.CancelAsync(id, includesRunning: true, cancellationToken);

    /// <summary>Lists the jobs that workers hold, oldest first, including those of a lost worker until they are recovered.</summary>
    /// <param name="count">The maximum number of jobs, at least 1.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public Task<IReadOnlyList<RunningJob>> GetRunningJobsAsync(int count = 100, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        return JobListing.GetRunningAsync(Store, count, cancellationToken);
    }

    /// <summary>Lists the ready jobs and then the delayed ones, in order. A job that moves during the call can be missing.</summary>
    /// <param name="count">The maximum number of jobs, at least 1.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public Task<IReadOnlyList<JobInfo>> GetWaitingJobsAsync(int count = 100, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        return JobListing.GetWaitingAsync(Store, count, cancellationToken);
    }

    /// <summary>Stops workers from receiving jobs, and schedules from adding them. Running jobs and producers continue.</summary>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public Task PauseAsync(CancellationToken cancellationToken = default) => Store.PauseAsync(cancellationToken);

    /// <summary>Ends a pause. Workers continue within about a second.</summary>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public Task ResumeAsync(CancellationToken cancellationToken = default) => Store.Paused.DeleteAsync(default, cancellationToken).AsTask();

    /// <summary>Lists the recurring jobs by their next occurrence.</summary>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public Task<IReadOnlyList<RecurringJob>> GetRecurringJobsAsync(CancellationToken cancellationToken = default) =>
        Store.Schedules.GetAllAsync(cancellationToken);

    /// <summary>Adds a job of a schedule now, also to a paused queue. The next occurrence does not change.</summary>
    /// <param name="name">The recurring job's name.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The job's ID, or null if the recurring job does not exist.</returns>
    /// <exception cref="GridConflictException">The schedule prevents overlap, and has an unfinished job.</exception>
    public Task<Guid?> TriggerRecurringJobAsync(string name, CancellationToken cancellationToken = default)
    {
        ValidateKey(name, nameof(name));
        return Store.Schedules.TriggerAsync(name, cancellationToken);
    }

    /// <summary>Deletes a recurring job. The jobs that it has already added stay.</summary>
    /// <param name="name">The recurring job's name.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if it does not exist.</returns>
    public Task<bool> RemoveRecurringJobAsync(string name, CancellationToken cancellationToken = default)
    {
        ValidateKey(name, nameof(name));
        return Store.Schedules.RemoveAsync(name, cancellationToken);
    }

    internal static void ValidateKey(string key, string parameter)
    {
        ArgumentException.ThrowIfNullOrEmpty(key, parameter);
        if (key.Length > MaxKeyLength || key.Any(char.IsControl))
            throw new ArgumentException($"Use at most {MaxKeyLength} characters, and no control characters.", parameter);
    }

    internal static void Validate(string name, WorkQueueOptions options)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(options.Serializer);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.DeduplicationPeriod, TimeSpan.FromDays(365));
        if (options.DeduplicationPeriod != TimeSpan.Zero)
            ArgumentOutOfRangeException.ThrowIfLessThan(options.DeduplicationPeriod, TimeSpan.FromMilliseconds(1));
        if (name.Length > MaxNameLength || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-' or ':'))
        {
            throw new ArgumentException(
                $"'{name}' is not a queue name. Use 1 to {MaxNameLength} ASCII letters, digits and . _ - :", nameof(name));
        }
    }

    private static DeadLetter ToDeadLetter(GridStreamEntry<byte[]> entry)
    {
        StoredJob job = StoredJob.From(entry);
        return new DeadLetter
        {
            Id = entry.Id,
            JobId = job.Id,
            EnqueuedAt = job.EnqueuedAt,
            Attempts = job.Attempts,
            Error = job.Error,
            ErrorDetails = job.ErrorDetails.Length == 0 ? null : job.ErrorDetails,
            Payload = job.Payload,
        };
    }
}
