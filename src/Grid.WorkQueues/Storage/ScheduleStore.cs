using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>The recurring jobs of one queue. Thread-safe.</summary>
/// <remarks>One conditional batch enqueues an occurrence and moves its schedule on, so each occurrence gets one job.</remarks>
internal sealed class ScheduleStore(IKeyspace keyspace, QueueStore queue)
{
    /// <summary>The names, by the Unix time in milliseconds of their next occurrence.</summary>
    public GridSortedSet<string> Next { get; } = keyspace.GetSortedSet<string>($"{{{queue.Name}}}:schedules");

    /// <summary>Stores a schedule. Its due occurrences stay due, so that neither a restart nor a change skips one.</summary>
    public async Task SetAsync(string name, StoredSchedule schedule, CancellationToken token)
    {
        DateTimeOffset first = schedule.NextAfter(queue.Time.GetUtcNow());
        for (int attempt = 0; attempt < QueueStore.MaxGuardAttempts; attempt++)
        {
            Reading reading = await ReadAsync(name, token).ConfigureAwait(false);
            StoredSchedule? old = reading.Stored;
            if (old?.Schedule == schedule.Schedule && old.Payload.Span.SequenceEqual(schedule.Payload.Span))
                return;
            (StoredSchedule replacement, DateTimeOffset next) =
                old is null ? (schedule, first) : schedule.Replace(old, reading.Next, queue.Time.GetUtcNow());
            GridBatch batch = new();
            batch.Add(KeyOf(name), key => key.SetAsync(Fields.Definition, replacement.Encode()));
            batch.Add(KeyOf(name), key => key.SetAsync(Fields.Details, replacement.EncodeDetails()));
            if (await TryMoveAsync(batch, name, reading, next, token).ConfigureAwait(false))
                return;
        }

        throw new GridConflictException($"Recurring job '{name}' of queue '{queue.Name}' was not stored, because others kept changing it.");
    }

    public async Task<bool> RemoveAsync(string name, CancellationToken token)
    {
        GridBatch batch = new();
        GridBatchValue<bool> existed = batch.Add(Next, next => next.RemoveAsync(name));
        batch.Add(KeyOf(name), static key => key.DeleteAsync());
        queue.Runs.DeleteOutcomes(batch, name);
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        return existed.Value;
    }

    public async Task<IReadOnlyList<RecurringJob>> GetAllAsync(CancellationToken token)
    {
        ScoredMember<string>[] names = await Next.RangeByRankAsync(cancellationToken: token).ConfigureAwait(false);
        List<RecurringJob> all = [];
        foreach (string name in names.Select(static name => name.Member))
        {
            if (await ReadAsync(name, token).ConfigureAwait(false) is not { Stored: { } stored } reading)
                continue;
            JobRun[] runs = await queue.Runs.GetLatestAsync(name, token).ConfigureAwait(false);
            all.Add(new RecurringJob(name, stored.Schedule, reading.Next, stored.Payload) { LastRuns = runs });
        }

        return all;
    }

    /// <summary>Adds an extra job, and returns its ID, or null if the schedule does not exist.</summary>
    public async Task<Guid?> TriggerAsync(string name, CancellationToken token)
    {
        string refusal = $"Recurring job '{name}' of queue '{queue.Name}' was not triggered, because";
        for (int attempt = 0; attempt < QueueStore.MaxGuardAttempts; attempt++)
        {
            if (await ReadAsync(name, token).ConfigureAwait(false) is not { Stored: { } stored } reading)
                return null;
            if (await FindOverlapAsync(name, stored, token).ConfigureAwait(false) is { } other)
                throw new GridConflictException($"{refusal} it prevents overlap, and job {other} is unfinished or stopping. Retry later.");
            GridBatch batch = new();
            Guid id = AddJob(batch, name, stored, queue.Time.GetUtcNow(), occurrence: Random.Shared.NextInt64());
            if (await TryMoveAsync(batch, name, reading, reading.Next, token).ConfigureAwait(false))
                return id;
        }

        throw new GridConflictException($"{refusal} others kept changing it.");
    }

    /// <summary>Enqueues due occurrences, unless the queue is paused.</summary>
    /// <param name="onFailed">Receives the name and the error of a schedule that stays due. It does not hold up the others.</param>
    /// <param name="token">Cancels the call.</param>
    /// <returns>Whether any schedule has moved on.</returns>
    public async Task<bool> EnqueueDueAsync(Action<string, Exception> onFailed, CancellationToken token)
    {
        DateTimeOffset now = queue.Time.GetUtcNow();
        ScoreRange range = new(Max: now.ToUnixTimeMilliseconds());
        bool hasMoved = false;
        for (long skip = 0; !hasMoved; skip += QueueStore.MaxBatchJobs)
        {
            ScoredMember<string>[] due =
                await Next.RangeByScoreAsync(range, false, skip, QueueStore.MaxBatchJobs, default, token).ConfigureAwait(false);
            if (due.Length == 0 || await queue.Paused.ExistsAsync(default, token).ConfigureAwait(false))
                break;
            foreach (string name in due.Select(static name => name.Member))
            {
                try
                {
                    hasMoved |= await TryEnqueueAsync(name, now, token).ConfigureAwait(false);
                }
                catch (Exception error) when (error is ArgumentException or InvalidDataException or IOException or GridOverloadedException)
                {
                    onFailed(name, error);
                }
            }
        }

        return hasMoved;
    }

    private async Task<bool> TryEnqueueAsync(string name, DateTimeOffset now, CancellationToken token)
    {
        if (await ReadAsync(name, token).ConfigureAwait(false) is not { Stored: { } stored } reading || reading.Next > now)
            return false;

        // The schedule stays due, so a job that hangs shows in the queue's lag.
        if (await FindOverlapAsync(name, stored, token).ConfigureAwait(false) is not null)
            return false;
        (List<DateTimeOffset> due, DateTimeOffset next) = stored.TakeDue(reading.Next, now);
        GridBatch batch = new();

        // If the grid loses recent writes, the repeated job has the same ID.
        foreach (DateTimeOffset time in due)
            AddJob(batch, name, stored, time, occurrence: time.ToUnixTimeMilliseconds());
        return await TryMoveAsync(batch, name, reading, next, token).ConfigureAwait(false);
    }

    /// <summary>Call this after reading the schedule, whose version then guards against a job that is added meanwhile.</summary>
    private async Task<Guid?> FindOverlapAsync(string name, StoredSchedule stored, CancellationToken token) =>
        stored.Schedule.PreventOverlap ? await queue.Runs.FindUnfinishedAsync(name, token).ConfigureAwait(false) : null;

    private Guid AddJob(GridBatch batch, string name, StoredSchedule stored, DateTimeOffset time, long occurrence)
    {
        Guid id = JobKeys.IdOf(queue.Name, FormattableString.Invariant($"\0{name}\0{occurrence}"));
        queue.Append(batch, new StoredJob(id, time, stored.Payload) { Tag = ScheduleRuns.TagOf(name) }.Encode());
        return id;
    }

    private async Task<Reading> ReadAsync(string name, CancellationToken token)
    {
        GridBatch read = new();
        GridBatchValue<GridValue<byte[]>> definition = read.Add(KeyOf(name), static key => key.GetAsync(Fields.Definition));
        GridBatchValue<GridValue<byte[]>> details = read.Add(KeyOf(name), static key => key.GetAsync(Fields.Details));
        GridBatchValue<ulong> version = read.Add(KeyOf(name), static key => key.GetVersionAsync());
        GridBatchValue<double?> next = read.Add(Next, all => all.GetScoreAsync(name));
        await read.ExecuteAsync(default, token).ConfigureAwait(false);
        if (next.Value is not { } ms || definition.Value.Value is not { } bytes)
            return new Reading(null, default, version.Value);
        var stored = StoredSchedule.Decode(bytes, details.Value.Value);
        return new Reading(stored, DateTimeOffset.FromUnixTimeMilliseconds((long)ms), version.Value);
    }

    /// <summary>Executes a batch and sets the next occurrence, unless the schedule has changed since it was read.</summary>
    private async Task<bool> TryMoveAsync(GridBatch batch, string name, Reading stored, DateTimeOffset next, CancellationToken token)
    {
        batch.RequireVersion(KeyOf(name), stored.Version);
        batch.Add(KeyOf(name), static key => key.IncrementAsync(Fields.Moves));
        batch.Add(Next, all => all.AddAsync(name, next.ToUnixTimeMilliseconds()));
        return (await batch.ExecuteAsync(default, token).ConfigureAwait(false)).Applied;
    }

    private GridHash<string, byte[]> KeyOf(string name) => keyspace.GetHash<string, byte[]>($"{{{queue.Name}}}:schedule:{name}");

    private static class Fields
    {
        public const string Definition = "definition";
        public const string Details = "details";
        public const string Moves = "moves";
    }

    private readonly record struct Reading(StoredSchedule? Stored, DateTimeOffset Next, ulong Version);
}
