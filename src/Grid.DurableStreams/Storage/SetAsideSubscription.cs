namespace Grid.DurableStreams.Storage;

/// <summary>An explicit subscription that was removed because its grain did not resume it, and that can still be restored.</summary>
/// <param name="Subscription">The subscription.</param>
/// <param name="Next">Its first undelivered event, which can be trimmed.</param>
/// <param name="Time">The time at which it was set aside.</param>
internal sealed record SetAsideSubscription(Subscription Subscription, EventPosition Next, DateTimeOffset Time)
{
    /// <summary>Limits the records of a grain that abandons a subscription in each activation.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromDays(7);

    public static SetAsideSubscription Decode(byte[] bytes) => RecordFormat.Decode(bytes, static reader => new SetAsideSubscription(
        Subscription.Read(reader), reader.ReadPosition(), DateTimeOffset.FromUnixTimeMilliseconds(reader.Read7BitEncodedInt64())));

    public byte[] Encode() => RecordFormat.Encode(this, static (writer, record) =>
    {
        Subscription.Write(writer, record.Subscription);
        writer.WritePosition(record.Next);
        writer.Write7BitEncodedInt64(record.Time.ToUnixTimeMilliseconds());
    });
}
