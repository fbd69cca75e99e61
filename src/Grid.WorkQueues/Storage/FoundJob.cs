using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>A job, and its entry in a stream or its member among the delayed jobs.</summary>
internal sealed record FoundJob(StoredJob Job, JobState State, long DueMs, StreamEntryId Entry, byte[]? Member)
{
    public static FoundJob In(GridStreamEntry<byte[]> entry, JobState state) =>
        new(StoredJob.From(entry), state, (long)entry.Id.Milliseconds, entry.Id, Member: null);

    public static FoundJob AmongDelayed(ScoredMember<byte[]> member, TimeProvider time)
    {
        JobState state = member.Score <= time.GetUtcNow().ToUnixTimeMilliseconds() ? JobState.Ready : JobState.Delayed;
        return new FoundJob(StoredJob.FromBytes(member.Member), state, (long)member.Score, Entry: default, member.Member);
    }

    public JobInfo ToInfo() => new()
    {
        Id = Job.Id,
        State = State,
        EnqueuedAt = Job.EnqueuedAt,
        DueAt = DateTimeOffset.FromUnixTimeMilliseconds(DueMs),
        Attempts = Job.Attempts,
        LastError = Job.Error.Length == 0 ? null : Job.Error,
        Payload = Job.Payload,
    };
}
