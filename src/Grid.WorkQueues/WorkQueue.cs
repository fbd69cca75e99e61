using Grid.Client;
using Grid.WorkQueues.Storage;

namespace Grid.WorkQueues;

/// <summary>Inspects a work queue and manages its dead letters, without knowing the type of its jobs.</summary>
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

    internal WorkQueue(IGrid grid, string name, WorkQueueOptions options)
    {
        ArgumentNullException.ThrowIfNull(grid);
        Validate(name, options);
        Name = name;

        // The client's default read mode could return a stale lease or guard.
        KeyspaceOptions calls = new() { Durability = options.Durability, ReadMode = ReadMode.Linearizable };
        Store = new QueueStore(grid.GetKeyspace(KeyspaceName, calls), name, grid.TimeProvider);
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

    internal static void Validate(string name, WorkQueueOptions options)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(options.Serializer);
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
            Payload = job.Payload,
        };
    }
}
