using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;

namespace Grid.Client;

/// <summary>The ID of a stream entry. IDs increase in the order of appending, and the default value precedes all entries.</summary>
/// <param name="Milliseconds">The Unix time of the append on the primary's clock, unless the caller chose the ID.</param>
/// <param name="Sequence">Distinguishes the entries of one millisecond.</param>
public readonly record struct StreamEntryId(ulong Milliseconds, ulong Sequence) : IComparable<StreamEntryId>
{
    /// <summary>Returns whether an ID precedes another.</summary>
    public static bool operator <(StreamEntryId left, StreamEntryId right) => left.CompareTo(right) < 0;

    /// <summary>Returns whether an ID follows another.</summary>
    public static bool operator >(StreamEntryId left, StreamEntryId right) => left.CompareTo(right) > 0;

    /// <summary>Returns whether an ID precedes or equals another.</summary>
    public static bool operator <=(StreamEntryId left, StreamEntryId right) => left.CompareTo(right) <= 0;

    /// <summary>Returns whether an ID follows or equals another.</summary>
    public static bool operator >=(StreamEntryId left, StreamEntryId right) => left.CompareTo(right) >= 0;

    /// <summary>Parses the text that <see cref="ToString"/> returns.</summary>
    /// <exception cref="FormatException"><paramref name="text"/> is not an ID.</exception>
    public static StreamEntryId Parse(string text) =>
        TryParse(text, out StreamEntryId id) ? id : throw new FormatException("A stream entry ID consists of two numbers, as in 1700000000000-0.");

    /// <summary>Tries to parse the text that <see cref="ToString"/> returns. Returns false if the text is not an ID.</summary>
    public static bool TryParse([NotNullWhen(true)] string? text, out StreamEntryId id)
    {
        id = default;
        int dash = text.AsSpan().IndexOf('-');
        if (dash < 0
            || !ulong.TryParse(text.AsSpan(0, dash), NumberStyles.None, CultureInfo.InvariantCulture, out ulong milliseconds)
            || !ulong.TryParse(text.AsSpan(dash + 1), NumberStyles.None, CultureInfo.InvariantCulture, out ulong sequence))
        {
            return false;
        }

        id = new StreamEntryId(milliseconds, sequence);
        return text is not null;
    }

    /// <inheritdoc/>
    public int CompareTo(StreamEntryId other) => (Milliseconds, Sequence).CompareTo((other.Milliseconds, other.Sequence));

    /// <summary>Returns both numbers, joined by a dash.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Milliseconds}-{Sequence}");
}

/// <summary>An entry of a stream.</summary>
/// <param name="Id">The entry's ID.</param>
/// <param name="Value">The entry's value.</param>
/// <typeparam name="T">The value's type.</typeparam>
/// <remarks>An unreadable entry does not fail a read, so that a consumer can acknowledge it and continue. It has an <see cref="Error"/>.</remarks>
public readonly record struct GridStreamEntry<T>(StreamEntryId Id, T Value)
{
    /// <summary>The entry's value.</summary>
    /// <exception cref="GridSerializationException">The value is not available. See <see cref="Error"/>.</exception>
    public T Value
    {
        get => Error is null ? field : UnreadablePart.Throw<T>(Error)!;
        init;
    } = Value;

    /// <summary>
    /// The reason why the value is not available, or null if it is. Either it cannot be deserialized, or the entry was removed from the stream
    /// while it was pending.
    /// </summary>
    [System.Text.Json.Serialization.JsonIgnore]
    public GridSerializationException? Error { get; init; }

    [SuppressMessage("CodeQuality", "IDE0051", Justification = "Part of the record's ToString().")]
    private bool PrintMembers(StringBuilder text)
    {
        text.Append("Id = ").Append(Id).Append(", Value = ").Append(Error is null ? Value : Error.Message);
        return true;
    }
}

/// <summary>Options for appending to a stream. The default value generates an ID and trims nothing.</summary>
public readonly record struct StreamAppendOptions
{
    /// <summary>The entry's ID, which must be greater than all earlier IDs of the stream, or null to generate one.</summary>
    public StreamEntryId? Id { get; init; }

    /// <summary>The number of entries to keep, or null for no limit. The oldest entries are removed.</summary>
    public long? MaxLength { get; init; }

    /// <summary>The lowest ID to keep, or null for no limit. Cannot be combined with <see cref="MaxLength"/>.</summary>
    public StreamEntryId? MinId { get; init; }
}

/// <summary>Describes a stream. All values are 0 for a stream that does not exist.</summary>
/// <param name="Length">The number of entries.</param>
/// <param name="LastId">The highest ID so far, even if that entry has been removed.</param>
/// <param name="EntriesAdded">The number of entries that were ever appended.</param>
/// <param name="Groups">The number of consumer groups.</param>
public readonly record struct GridStreamInfo(long Length, StreamEntryId LastId, long EntriesAdded, long Groups);

/// <summary>Describes a consumer group.</summary>
/// <param name="Name">The group's name.</param>
/// <param name="Consumers">The number of consumers.</param>
/// <param name="Pending">The number of entries that were delivered but not acknowledged.</param>
/// <param name="LastDeliveredId">The ID after which the next read starts.</param>
/// <param name="Lag">The number of entries that have not been delivered, or null if removals have made it unknown.</param>
public readonly record struct GridConsumerGroupInfo(string Name, long Consumers, long Pending, StreamEntryId LastDeliveredId, long? Lag);

/// <summary>Describes a consumer of a group.</summary>
/// <param name="Name">The consumer's name.</param>
/// <param name="Pending">The number of entries that it has received but not acknowledged.</param>
/// <param name="Idle">The time since it last tried to read or claim.</param>
public readonly record struct GridConsumerInfo(string Name, long Pending, TimeSpan Idle);

/// <summary>Describes an entry that was delivered but not acknowledged.</summary>
/// <param name="Id">The entry's ID.</param>
/// <param name="Consumer">The consumer that owns it.</param>
/// <param name="Idle">The time since its last delivery.</param>
/// <param name="Deliveries">The number of times that it was delivered.</param>
public readonly record struct GridPendingEntry(StreamEntryId Id, string Consumer, TimeSpan Idle, long Deliveries);

/// <summary>The result of <see cref="GridConsumerGroup{T}.ReclaimAsync"/>.</summary>
/// <param name="Entries">The entries that the consumer now owns.</param>
/// <param name="Next">The ID at which the next call continues, or null if all pending entries were examined.</param>
/// <param name="Removed">The IDs that are no longer pending, because their entries had been removed from the stream.</param>
/// <typeparam name="T">The type of the values.</typeparam>
public readonly record struct GridReclaimResult<T>(IReadOnlyList<GridStreamEntry<T>> Entries, StreamEntryId? Next, IReadOnlyList<StreamEntryId> Removed);
