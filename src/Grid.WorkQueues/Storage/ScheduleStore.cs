using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>The recurring jobs of one queue. Thread-safe.</summary>
/// <remarks>One conditional batch enqueues an occurrence and moves its schedule on, so each occurrence gets one job.</remarks>
internal sealed class ScheduleStore(IKeyspace keyspace, QueueStore queue)
{
    /// <summary>The names, by the Unix time in milliseconds of their next occurrence.</summary>
    private readonly GridSortedSet<string> _next = keyspace.GetSortedSet<string>($"{{{queue.Name}}}:schedules");

    /// <summary>Stores a schedule. If its times are unchanged, it keeps its next occurrence, so that a restart skips none.</summary>
    public async Task SetAsync(string name, StoredSchedule schedule, CancellationToken token)
    {
        DateTimeOffset first = schedule.NextAfter(queue.Time.GetUtcNow());
        for (int attempt = 0; attempt < QueueStore.MaxGuardAttempts; attempt++)
        {
            Reading stored = await ReadAsync(name, token).ConfigureAwait(false);
            if (stored.Definition.AsSpan().SequenceEqual(schedule.Encode()))
                return;
            JobSchedule? old = stored.Definition is null ? null : StoredSchedule.Decode(stored.Definition).Schedule;
            bool hasSameTimes = old?.Cron == schedule.Schedule.Cron && old.TimeZone == schedule.Schedule.TimeZone;
            GridBatch batch = new();
            batch.Add(KeyOf(name), key => key.SetAsync(Fields.Definition, schedule.Encode()));
            if (await TryMoveAsync(batch, name, stored, hasSameTimes ? stored.Next : first, token).ConfigureAwait(false))
                return;
        }

        throw new GridConflictException($"Recurring job '{name}' of queue '{queue.Name}' was not stored, because others kept changing it.");
    }

    public async Task<bool> RemoveAsync(string name, CancellationToken token)
    {
        GridBatch batch = new();
        GridBatchValue<bool> existed = batch.Add(_next, next => next.RemoveAsync(name));
        batch.Add(KeyOf(name), static key => key.DeleteAsync());
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        return existed.Value;
    }

    public async Task<IReadOnlyList<RecurringJob>> GetAllAsync(CancellationToken token)
    {
        ScoredMember<string>[] names = await _next.RangeByRankAsync(cancellationToken: token).ConfigureAwait(false);
        List<RecurringJob> all = [];
        foreach (string name in names.Select(static name => name.Member))
        {
            if (await ReadAsync(name, token).ConfigureAwait(false) is not { Definition: { } definition } reading)
                continue;
            var stored = StoredSchedule.Decode(definition);
            all.Add(new RecurringJob(name, stored.Schedule, reading.Next, stored.Payload));
        }

        return all;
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
                await _next.RangeByScoreAsync(range, false, skip, QueueStore.MaxBatchJobs, default, token).ConfigureAwait(false);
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
        Reading stored = await ReadAsync(name, token).ConfigureAwait(false);
        if (stored.Definition is null || stored.Next > now)
            return false;
        var schedule = StoredSchedule.Decode(stored.Definition);
        (List<DateTimeOffset> due, DateTimeOffset next) = schedule.TakeDue(stored.Next, now, QueueStore.MaxBatchJobs);
        GridBatch batch = new();
        foreach (DateTimeOffset time in due)
        {
            // If the grid loses recent writes, the repeated job has the same ID.
            Guid id = JobKeys.IdOf(queue.Name, FormattableString.Invariant($"\0{name}\0{time.ToUnixTimeMilliseconds()}"));
            batch.Add(queue.Jobs, jobs => jobs.AppendAsync(new StoredJob(id, time, schedule.Payload).Encode()));
        }

        return await TryMoveAsync(batch, name, stored, next, token).ConfigureAwait(false);
    }

    private async Task<Reading> ReadAsync(string name, CancellationToken token)
    {
        GridBatch read = new();
        GridBatchValue<GridValue<byte[]>> definition = read.Add(KeyOf(name), static key => key.GetAsync(Fields.Definition));
        GridBatchValue<ulong> version = read.Add(KeyOf(name), static key => key.GetVersionAsync());
        GridBatchValue<double?> next = read.Add(_next, all => all.GetScoreAsync(name));
        await read.ExecuteAsync(default, token).ConfigureAwait(false);
        return next.Value is { } ms
            ? new Reading(definition.Value.Value, DateTimeOffset.FromUnixTimeMilliseconds((long)ms), version.Value)
            : new Reading(null, default, version.Value);
    }

    /// <summary>Executes a batch and sets the next occurrence, unless the schedule has changed since it was read.</summary>
    private async Task<bool> TryMoveAsync(GridBatch batch, string name, Reading stored, DateTimeOffset next, CancellationToken token)
    {
        batch.RequireVersion(KeyOf(name), stored.Version);
        batch.Add(KeyOf(name), static key => key.IncrementAsync(Fields.Moves));
        batch.Add(_next, all => all.AddAsync(name, next.ToUnixTimeMilliseconds()));
        return (await batch.ExecuteAsync(default, token).ConfigureAwait(false)).Applied;
    }

    private GridHash<string, byte[]> KeyOf(string name) => keyspace.GetHash<string, byte[]>($"{{{queue.Name}}}:schedule:{name}");

    private static class Fields
    {
        public const string Definition = "definition";
        public const string Moves = "moves";
    }

    private readonly record struct Reading(byte[]? Definition, DateTimeOffset Next, ulong Version);
}
