using Grid.Client;
using Orleans.Providers.Streams.Common;
using Orleans.Streams;

namespace Grid.DurableStreams.Storage;

/// <summary>The position of an event in its partition: the ID of a log entry, and an index in that entry.</summary>
/// <remarks>
/// IDs come from the primary's clock instead of a counter, so a log that loses its tail never gives an old position to a new event. The
/// default value precedes all events.
/// </remarks>
[GenerateSerializer]
[Immutable]
[Alias("Grid.DurableStreams.EventPosition")]
internal readonly record struct EventPosition(
    [property: Id(0)] ulong Milliseconds, [property: Id(1)] ulong Sequence, [property: Id(2)] int Index) : IComparable<EventPosition>
{
    /// <summary>The number of entries of one millisecond that a token's sequence number can distinguish.</summary>
    public const ulong EntriesPerMillisecond = 1_000_000;

    public StreamEntryId Entry => new(Milliseconds, Sequence);

    public DateTimeOffset Time => DateTimeOffset.FromUnixTimeMilliseconds((long)Milliseconds);

    public static bool operator <(EventPosition left, EventPosition right) => left.CompareTo(right) < 0;

    public static bool operator >(EventPosition left, EventPosition right) => left.CompareTo(right) > 0;

    public static bool operator <=(EventPosition left, EventPosition right) => left.CompareTo(right) <= 0;

    public static bool operator >=(EventPosition left, EventPosition right) => left.CompareTo(right) >= 0;

    public static EventPosition At(StreamEntryId entry, int index = 0) => new(entry.Milliseconds, entry.Sequence, index);

    /// <summary>Returns the lowest ID that follows an entry.</summary>
    public static StreamEntryId After(StreamEntryId entry) => entry with { Sequence = entry.Sequence + 1 };

    /// <exception cref="ArgumentOutOfRangeException">The token has a negative part.</exception>
    public static EventPosition Of(StreamSequenceToken token)
    {
        if (token.SequenceNumber < 0 || token.EventIndex is < 0 or int.MaxValue)
            throw new ArgumentOutOfRangeException(nameof(token), token, "The token is not from a durable stream.");
        (ulong milliseconds, ulong sequence) = Math.DivRem((ulong)token.SequenceNumber, EntriesPerMillisecond);
        return new EventPosition(milliseconds, sequence, token.EventIndex);
    }

    public EventPosition Next() => this with { Index = Index + 1 };

    /// <summary>Returns the token. A sequence that does not fit is lowered, so starting from its token repeats events but skips none.</summary>
    public StreamSequenceToken ToToken()
    {
        ulong number = (Milliseconds * EntriesPerMillisecond) + Math.Min(Sequence, EntriesPerMillisecond - 1);
        return new EventSequenceTokenV2((long)number, Index);
    }

    public int CompareTo(EventPosition other) => (Milliseconds, Sequence, Index).CompareTo((other.Milliseconds, other.Sequence, other.Index));
}
