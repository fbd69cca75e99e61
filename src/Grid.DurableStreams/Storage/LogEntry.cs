namespace Grid.DurableStreams.Storage;

/// <remarks>The values are stored and must never be reused.</remarks>
internal enum LogEntryKind : byte
{
    /// <summary>Events for all subscriptions of the stream.</summary>
    Events = 1,

    /// <summary>A replayed dead letter, for one subscription.</summary>
    Replay = 2,

    Subscribe = 3,

    Unsubscribe = 4,

    /// <summary>Moves a subscription to <see cref="LogEntry.Start"/>.</summary>
    Rewind = 5,
}

/// <summary>An entry of a partition's log. Changes to subscriptions are entries too, which orders them with the events.</summary>
internal sealed record LogEntry(LogEntryKind Kind, StreamId Stream)
{
    /// <summary>The maximum size of an encoded entry.</summary>
    public const int MaxBytes = 1 << 20;

    /// <summary>The only subscription that the entry concerns, or null for <see cref="LogEntryKind.Events"/>.</summary>
    public Subscription? Subscription { get; init; }

    public EventPosition Start { get; init; }

    /// <summary>Whether a rewind keeps the attempts and leaves out dead letters, because a delivery or an activation has made it.</summary>
    public bool KeepsFailures { get; init; }

    /// <summary>An operator's request to make an event a dead letter. Its entry has no events.</summary>
    public SkippedEvent? Skip { get; init; }

    public EventContext? Context { get; init; }

    /// <summary>The serialized events.</summary>
    public ReadOnlyMemory<byte>[] Events { get; init; } = [];

    public static LogEntry For(LogEntryKind kind, Subscription subscription) => new(kind, subscription.Stream) { Subscription = subscription };

    public static LogEntry Decode(byte[] bytes) => RecordFormat.Decode(bytes, Read);

    /// <exception cref="ArgumentException">The entry is too large.</exception>
    public EncodedEntry Encode()
    {
        byte[] bytes = RecordFormat.Encode(this, Write, Events is [var only] ? only.Length + 128 : 1024);

        // A replay adds its subscription to an event that was within the limit.
        if (bytes.Length > MaxBytes && Kind != LogEntryKind.Replay)
        {
            throw new ArgumentException(
                $"The call would append {bytes.Length} bytes to stream {Stream}, but the limit is {MaxBytes}. " +
                "Split the batch, or store large data in a keyspace and publish its key.");
        }

        return new EncodedEntry(bytes, Events.Length);
    }

    private static LogEntry Read(BinaryReader reader)
    {
        var kind = (LogEntryKind)reader.ReadByte();
        if (!Enum.IsDefined(kind))
            throw new FormatException($"Its kind is {kind}.");
        Subscription? subscription = kind == LogEntryKind.Events ? null : Subscription.Read(reader);
        return new LogEntry(kind, subscription?.Stream ?? reader.ReadStreamId())
        {
            Subscription = subscription,
            Start = kind == LogEntryKind.Rewind ? reader.ReadPosition() : default,
            Context = EventContext.Read(reader),
            Events = reader.ReadList(RecordFormat.ReadSlice),
            KeepsFailures = kind == LogEntryKind.Rewind && reader.HasMore() && reader.ReadBoolean(),
            Skip = kind == LogEntryKind.Events && reader.HasMore() && reader.ReadBoolean()
                ? new SkippedEvent(reader.ReadGuid(), reader.ReadPosition())
                : null,
        };
    }

    private static void Write(BinaryWriter writer, LogEntry entry)
    {
        writer.Write((byte)entry.Kind);
        if (entry.Kind == LogEntryKind.Events)
            writer.WriteStreamId(entry.Stream);
        else
            Subscription.Write(writer, entry.Subscription!);
        if (entry.Kind == LogEntryKind.Rewind)
            writer.WritePosition(entry.Start);
        EventContext.Write(writer, entry.Context);
        writer.WriteList(entry.Events, static (writer, payload) => writer.WriteBytes(payload.Span));
        if (entry.KeepsFailures || entry.Skip is not null)
            writer.Write(true);
        if (entry.Skip is not { } skip)
            return;
        writer.WriteGuid(skip.Subscription);
        writer.WritePosition(skip.Position);
    }
}

/// <summary>An encoded <see cref="LogEntry"/>, and the number of its events.</summary>
internal readonly record struct EncodedEntry(byte[] Bytes, int Events);
