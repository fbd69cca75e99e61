using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>The progress of a partition, from which its next owner continues.</summary>
internal sealed record Checkpoint
{
    /// <summary>All events up to this entry have been delivered, except to the subscriptions in <see cref="Cursors"/>.</summary>
    public StreamEntryId Watermark { get; init; }

    /// <summary>The subscriptions that are behind the watermark.</summary>
    public StoredCursor[] Cursors { get; init; } = [];

    /// <summary>An entry up to which the log is empty, and the totals up to it.</summary>
    public LogMark Trimmed { get; init; }

    /// <summary>The retained entries that an owner has read.</summary>
    public LogSegment[] Segments { get; init; } = [];

    /// <summary>The number of events that have been read but not delivered, counted once for each subscription.</summary>
    public long PendingEvents { get; init; }

    /// <summary>The Unix time in milliseconds of the oldest of these events, or 0 if there is none.</summary>
    public long OldestPendingMs { get; init; }

    /// <summary>The last entry that an owner has read, and the totals up to it.</summary>
    public LogMark Read => Segments is [.., var last] ? last.End : Trimmed;

    /// <summary>The details, or null if version 0.4.0 has stored the checkpoint.</summary>
    public CheckpointDetails? Details { get; init; }

    /// <inheritdoc cref="CheckpointDetails.UnmarkedThrough"/>
    public StreamEntryId UnmarkedThrough => Details?.UnmarkedThrough ?? Trimmed.Entry;

    public IEnumerable<DetailedCursor> DetailedCursors => Cursors.Select((cursor, index) => new DetailedCursor(
        cursor, index < Details?.Cursors.Length ? Details.Cursors[index] : new CursorDetails(Lag: 1, StreamBytes: 0, FailureHistory.None)));

    /// <summary>The bytes that were appended up to the last segment that the watermark covers.</summary>
    public long CoveredBytes => Segments.Select(static segment => segment.End).LastOrDefault(end => end.Entry <= Watermark, Trimmed).Bytes;

    public static Checkpoint Decode(GridValue<byte[]> stored) =>
        stored.TryGet(out byte[]? bytes) ? RecordFormat.Decode(bytes, ReadFrom) : new Checkpoint();

    public byte[] Encode() => RecordFormat.Encode(this, Write);

    private static Checkpoint ReadFrom(BinaryReader reader) => new()
    {
        Watermark = reader.ReadEntryId(),
        Cursors = reader.ReadList(static reader => new StoredCursor(Subscription.Read(reader), reader.ReadPosition(), reader.ReadEntryId())),
        Trimmed = ReadMark(reader),
        Segments = reader.ReadList(static reader => new LogSegment(reader.Read7BitEncodedInt64(), ReadMark(reader))),
        PendingEvents = reader.Read7BitEncodedInt64(),
        OldestPendingMs = reader.Read7BitEncodedInt64(),
        Details = reader.HasMore() ? CheckpointDetails.Read(reader) : null,
    };

    private static LogMark ReadMark(BinaryReader reader) =>
        new(reader.ReadEntryId(), reader.Read7BitEncodedInt64(), reader.Read7BitEncodedInt64());

    private static void Write(BinaryWriter writer, Checkpoint checkpoint)
    {
        writer.WriteEntryId(checkpoint.Watermark);
        writer.WriteList(checkpoint.Cursors, static (writer, cursor) =>
        {
            Subscription.Write(writer, cursor.Subscription);
            writer.WritePosition(cursor.Next);
            writer.WriteEntryId(cursor.RewoundAt);
        });
        WriteMark(writer, checkpoint.Trimmed);
        writer.WriteList(checkpoint.Segments, static (writer, segment) =>
        {
            writer.Write7BitEncodedInt64(segment.FirstMs);
            WriteMark(writer, segment.End);
        });
        writer.Write7BitEncodedInt64(checkpoint.PendingEvents);
        writer.Write7BitEncodedInt64(checkpoint.OldestPendingMs);
        checkpoint.Details?.Write(writer);
    }

    private static void WriteMark(BinaryWriter writer, LogMark mark)
    {
        writer.WriteEntryId(mark.Entry);
        writer.Write7BitEncodedInt64(mark.Bytes);
        writer.Write7BitEncodedInt64(mark.Events);
    }
}

/// <summary>A subscription, its first undelivered position, and the entry that last rewound it.</summary>
internal readonly record struct StoredCursor(Subscription Subscription, EventPosition Next, StreamEntryId RewoundAt);

internal readonly record struct DetailedCursor(StoredCursor Stored, CursorDetails Details);

/// <summary>A checkpoint, and the changes that are stored in the same step.</summary>
internal sealed record CheckpointWrite(Checkpoint Checkpoint, FullStreams Full, TrimPlan? Trim, BacklogQuota Quota = default)
{
    public byte[] Encoded { get; } = Checkpoint.Encode();
}

/// <summary>An entry, and the bytes and events that were ever appended to the log up to and including it.</summary>
internal readonly record struct LogMark(StreamEntryId Entry, long Bytes, long Events);

/// <summary>Consecutive entries that are trimmed together: the Unix time in milliseconds of the first, and the last.</summary>
internal readonly record struct LogSegment(long FirstMs, LogMark End);
