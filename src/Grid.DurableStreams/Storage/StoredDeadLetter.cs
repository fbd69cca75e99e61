namespace Grid.DurableStreams.Storage;

/// <summary>An event that a subscription failed to handle.</summary>
internal sealed record StoredDeadLetter(
    Subscription Subscription, EventPosition Position, int Attempts, string Error, EventContext? Context, ReadOnlyMemory<byte> Payload)
{
    public static StoredDeadLetter Decode(byte[] bytes) => RecordFormat.Decode(bytes, static reader => new StoredDeadLetter(
        Subscription.Read(reader),
        reader.ReadPosition(),
        reader.Read7BitEncodedInt(),
        reader.ReadString(),
        EventContext.Read(reader),
        reader.ReadSlice()));

    public byte[] Encode() => RecordFormat.Encode(this, static (writer, letter) =>
    {
        Subscription.Write(writer, letter.Subscription);
        writer.WritePosition(letter.Position);
        writer.Write7BitEncodedInt(letter.Attempts);
        writer.Write(letter.Error);
        EventContext.Write(writer, letter.Context);
        writer.WriteBytes(letter.Payload.Span);
    });

    public LogEntry ToReplay() => LogEntry.For(LogEntryKind.Replay, Subscription) with { Context = Context, Events = [Payload] };
}
