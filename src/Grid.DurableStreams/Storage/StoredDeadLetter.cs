namespace Grid.DurableStreams.Storage;

/// <summary>An event that a subscription failed to handle.</summary>
internal sealed record StoredDeadLetter(
    Subscription Subscription, EventPosition Position, int Attempts, string Error, EventContext? Context, ReadOnlyMemory<byte> Payload)
{
    /// <summary>The exception with its stack trace, or an empty string.</summary>
    public string ErrorDetails { get; init; } = "";

    /// <summary>The event as JSON for operators, or an empty string.</summary>
    public string PayloadText { get; init; } = "";

    public static StoredDeadLetter Decode(byte[] bytes) => RecordFormat.Decode(bytes, static reader => new StoredDeadLetter(
        Subscription.Read(reader),
        reader.ReadPosition(),
        reader.Read7BitEncodedInt(),
        reader.ReadString(),
        EventContext.Read(reader),
        reader.ReadSlice())
    {
        ErrorDetails = reader.HasMore() ? reader.ReadString() : "",
        PayloadText = reader.HasMore() ? reader.ReadString() : "",
    });

    public byte[] Encode() => RecordFormat.Encode(this, static (writer, letter) =>
    {
        Subscription.Write(writer, letter.Subscription);
        writer.WritePosition(letter.Position);
        writer.Write7BitEncodedInt(letter.Attempts);
        writer.Write(letter.Error);
        EventContext.Write(writer, letter.Context);
        writer.WriteBytes(letter.Payload.Span);
        if (letter is { ErrorDetails: "", PayloadText: "" })
            return;
        writer.Write(letter.ErrorDetails);
        writer.Write(letter.PayloadText);
    });

    public LogEntry ToReplay() => LogEntry.For(LogEntryKind.Replay, Subscription) with { Context = Context, Events = [Payload] };
}
