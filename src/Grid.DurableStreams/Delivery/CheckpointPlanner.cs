using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Turns snapshots of the table into checkpoints, and decides which streams are full. It does no I/O. Not thread-safe.</summary>
/// <param name="options">The options.</param>
/// <param name="recovered">The checkpoint from which the owner has started.</param>
/// <param name="maxCursorBytes">The size of the cursors beyond which a checkpoint lowers its watermark instead of listing more.</param>
internal sealed class CheckpointPlanner(DurableStreamOptions options, Checkpoint recovered, int maxCursorBytes = 16 << 20)
{
    private const int FixedCursorBytes = 80;

    private readonly CheckpointDetails _details = (recovered.Details ?? new()) with { UnmarkedThrough = recovered.UnmarkedThrough };
    private StreamEntryId _watermark = recovered.Watermark;

    public BacklogQuota Quota => new(options.MaxBacklogBytes);

    public Checkpoint CreateCheckpoint(TableSnapshot snapshot)
    {
        DetailedCursor[] cursors = [.. snapshot.Cursors.OrderBy(static cursor => cursor.Stored.Next)];
        _watermark = ChooseWatermark(cursors, snapshot.ReadThrough);
        DetailedCursor[] listed = [.. cursors.TakeWhile(cursor => cursor.Stored.Next.Entry <= _watermark)];

        // A cursor that starts at the oldest retained event has no time of its own.
        long firstMs = snapshot.Segments is [var first, ..] ? first.FirstMs : 0;
        return new Checkpoint
        {
            Watermark = _watermark,
            Cursors = Array.ConvertAll(listed, static cursor => cursor.Stored),
            Trimmed = snapshot.Trimmed,
            Segments = snapshot.Segments,
            PendingEvents = cursors.Sum(static cursor => cursor.Details.Lag),
            OldestPendingMs = cursors is [var oldest, ..] ? Math.Max((long)oldest.Stored.Next.Milliseconds, firstMs) : 0,
            Details = _details with
            {
                Cursors = Array.ConvertAll(listed, static cursor => cursor.Details),
                Skipped = snapshot.Skipped,
                Unanswered = snapshot.Unanswered,
            },
        };
    }

    /// <summary>If the streams with a backlog exceed the partition's budget together, each one's quota shrinks to an equal share.</summary>
    public FullStreams FindFullStreams(TableSnapshot snapshot)
    {
        DetailedCursor[] streams = [.. snapshot.Cursors.DistinctBy(static cursor => cursor.Stored.Subscription.Stream)];
        double budget = Quota.SharedBytes;
        double quota = options.MaxBacklogBytes;
        if (streams.Sum(static stream => stream.Details.StreamBytes) >= budget)
            quota = Math.Min(quota, budget / streams.Length);
        return new FullStreams(streams
            .Where(stream => stream.Details.StreamBytes >= quota)
            .Select(static stream => ProviderStore.HashOf(stream.Stored.Subscription.Stream)));
    }

    private static int SizeOf(DetailedCursor cursor)
    {
        Subscription subscription = cursor.Stored.Subscription;
        int names = subscription.Stream.FullKey.Length + subscription.Consumer.Type.AsSpan().Length + subscription.Consumer.Key.AsSpan().Length;
        return FixedCursorBytes + names + (subscription.FilterData?.Length ?? 0) + cursor.Details.Failures.Error.Length;
    }

    /// <summary>Returns the highest entry with few enough cursors behind it. It never decreases, because trimming follows it.</summary>
    private StreamEntryId ChooseWatermark(DetailedCursor[] sorted, StreamEntryId readThrough)
    {
        long bytes = 0;
        int fitting = sorted.TakeWhile(cursor => (bytes += SizeOf(cursor)) <= maxCursorBytes).Count();
        if (fitting == sorted.Length)
            return readThrough;
        StreamEntryId excluded = sorted[fitting].Stored.Next.Entry;
        StreamEntryId before = excluded.Sequence > 0 || excluded.Milliseconds == 0
            ? excluded with { Sequence = Math.Max(excluded.Sequence, 1) - 1 }
            : new StreamEntryId(excluded.Milliseconds - 1, long.MaxValue);
        return before < _watermark ? _watermark : before > readThrough ? readThrough : before;
    }
}
