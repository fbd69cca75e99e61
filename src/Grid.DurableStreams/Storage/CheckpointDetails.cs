using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>The optional end of a checkpoint.</summary>
internal sealed record CheckpointDetails
{
    /// <summary>The entries up to this one may have been trimmed without a record in <see cref="TrimMarks"/>.</summary>
    public StreamEntryId UnmarkedThrough { get; init; }

    /// <summary>An owner has crashed while it may have been delivering the entries up to this one.</summary>
    public StreamEntryId SuspectThrough { get; init; }

    /// <summary>One item for each of the checkpoint's cursors.</summary>
    public CursorDetails[] Cursors { get; init; } = [];

    /// <summary>The latest events that became dead letters, oldest first.</summary>
    public SkippedEvent[] Skipped { get; init; } = [];

    /// <summary>The calls that were still running at a handover.</summary>
    public UnansweredCall[] Unanswered { get; init; } = [];

    public static CheckpointDetails Read(BinaryReader reader) => new()
    {
        UnmarkedThrough = reader.ReadEntryId(),
        SuspectThrough = reader.ReadEntryId(),
        Cursors = reader.ReadList(static reader =>
            new CursorDetails(reader.Read7BitEncodedInt64(), reader.Read7BitEncodedInt64(), FailureHistory.Read(reader))),
        Skipped = reader.ReadList(static reader => new SkippedEvent(reader.ReadGuid(), reader.ReadPosition())),
        Unanswered = reader.HasMore()
            ? reader.ReadList(static reader => new UnansweredCall(reader.ReadGuid(), reader.ReadPosition(), reader.ReadPosition()))
            : [],
    };

    public void Write(BinaryWriter writer)
    {
        writer.WriteEntryId(UnmarkedThrough);
        writer.WriteEntryId(SuspectThrough);
        writer.WriteList(Cursors, static (writer, cursor) =>
        {
            writer.Write7BitEncodedInt64(cursor.Lag);
            writer.Write7BitEncodedInt64(cursor.StreamBytes);
            cursor.Failures.Write(writer);
        });
        writer.WriteList(Skipped, static (writer, skipped) =>
        {
            writer.WriteGuid(skipped.Subscription);
            writer.WritePosition(skipped.Position);
        });
        if (Unanswered.Length == 0)
            return;
        writer.WriteList(Unanswered, static (writer, call) =>
        {
            writer.WriteGuid(call.Subscription);
            writer.WritePosition(call.First);
            writer.WritePosition(call.End);
        });
    }
}

/// <summary>The number of a subscription's undelivered events, the backlog of its stream, and its failures.</summary>
internal readonly record struct CursorDetails(long Lag, long StreamBytes, FailureHistory Failures);

/// <summary>An event that became a dead letter of a subscription.</summary>
internal readonly record struct SkippedEvent(Guid Subscription, EventPosition Position);

/// <summary>The range of the events that a subscription's consumer may still be handling.</summary>
internal readonly record struct UnansweredCall(Guid Subscription, EventPosition First, EventPosition End);
