using System.Text.Json.Serialization;

namespace Grid.Admin.Data;

/// <summary>A request of the data browser. Keys and names are in base 64, because they can be binary.</summary>
internal sealed record DataRequest
{
    public const int MaxPageSize = 100;

    public string? Keyspace { get; init; }

    /// <summary>For a search, the start of the keys.</summary>
    public string? Prefix { get; init; }

    /// <summary>For a search, a filter as in <c>grid query</c>.</summary>
    public string? Filter { get; init; }

    /// <summary>For a search, a member to sort by, as in <c>grid query</c>.</summary>
    public string? OrderBy { get; init; }

    /// <summary>Whether to reverse the order of a query, a sorted set or a stream.</summary>
    public bool Descending { get; init; }

    /// <summary>The maximum number of results or elements, up to the default of <see cref="MaxPageSize"/>.</summary>
    public int? Limit { get; init; }

    /// <summary>Where to continue, as an earlier response returned it.</summary>
    public string? Cursor { get; init; }

    /// <summary>For a collection without a cursor, the field, index, member or ID at which the page starts.</summary>
    public string? Start { get; init; }

    public byte[]? Key { get; init; }

    /// <summary>The ID of a dead letter, a subscription or a job, or the name of a grain type or a recurring job.</summary>
    public string? Id { get; init; }

    /// <summary>Whether to cancel a job only if it is not running.</summary>
    public bool IfWaiting { get; init; }

    /// <summary>For subscriptions, their stream as <c>NAMESPACE/KEY</c>.</summary>
    public string? Stream { get; init; }

    /// <summary>The time to which to rewind a subscription.</summary>
    public DateTimeOffset? Time { get; init; }

    /// <summary>For a change, the version that the entry must still have.</summary>
    public string? Version { get; init; }

    /// <summary>For a new entry or element, the type of the entry.</summary>
    public string? Type { get; init; }

    /// <summary>The field, index, member or ID of an element, or the name of a consumer group.</summary>
    public byte[]? Item { get; init; }

    /// <summary>The new value or score. In a change, null deletes the entry or element.</summary>
    public string? Value { get; init; }

    /// <summary>How to store <see cref="Value"/>. By default, it is text, unless it replaces a decimal.</summary>
    public ValueFormat? Format { get; init; }

    /// <summary>The fields of a new stream entry.</summary>
    public IReadOnlyList<NewField?>? Fields { get; init; }

    /// <summary>Whether a new element of a list becomes its first instead of its last.</summary>
    public bool AtStart { get; init; }

    /// <summary>The time to live, in milliseconds. Null removes an expiry, and gives a new entry the keyspace's default.</summary>
    public long? TimeToLiveMs { get; init; }

    [JsonIgnore]
    public int PageSize => (Limit ?? MaxPageSize) is >= 1 and <= MaxPageSize and var size
        ? size
        : throw new FormatException($"the limit must be from 1 to {MaxPageSize}");

    [JsonIgnore]
    public byte[] RequiredKey => Key is { Length: > 0 } ? Key : throw new FormatException("the key is missing");
}

/// <summary>A field of a new stream entry.</summary>
internal sealed record NewField(string? Name, string? Value, ValueFormat? Format);

/// <summary>An entry that a search found.</summary>
/// <param name="Key">The key.</param>
/// <param name="Name">The key, for display.</param>
/// <param name="Type">The type, as Redis names it.</param>
/// <param name="IsBinaryKey">Whether <paramref name="Name"/> is in hexadecimal.</param>
internal sealed record FoundKey(byte[] Key, string Name, string Type, bool IsBinaryKey)
{
    /// <summary>The size of a string, or the memory of a collection.</summary>
    public long Bytes { get; init; }

    public DateTimeOffset? ExpiresAt { get; init; }

    /// <summary>The start of a string's value.</summary>
    public ShownBytes? Value { get; init; }

    /// <summary>The number of elements of a collection.</summary>
    public long? Length { get; init; }

    /// <summary>The first members of a JSON object, or the first fields of a hash.</summary>
    public IReadOnlyList<ShownMember>? Members { get; init; }
}

/// <summary>A cell in the table of results.</summary>
/// <param name="Name">The name of the member or field.</param>
/// <param name="Text">The start of its value. A number is text too, so that JavaScript does not round it.</param>
/// <param name="Kind"><c>number</c>, <c>text</c>, <c>boolean</c>, <c>null</c> or <c>other</c>.</param>
internal sealed record ShownMember(string Name, string Text, string Kind);

/// <summary>One page of a search.</summary>
/// <param name="Keys">The entries.</param>
/// <param name="IsComplete">False if the search can be continued, or if it timed out.</param>
/// <param name="Cursor">The cursor of the next page, or null if there is none.</param>
internal sealed record SearchResult(IReadOnlyList<FoundKey> Keys, bool IsComplete, string? Cursor);

/// <summary>The largest entries in a part of a keyspace.</summary>
/// <param name="Keys">The entries, largest first.</param>
/// <param name="Measured">The number of entries that were compared.</param>
/// <param name="Cursor">The cursor of the next part, or null if this was the last.</param>
internal sealed record LargestKeys(IReadOnlyList<FoundKey> Keys, long Measured, string? Cursor);

/// <summary>An element of a collection.</summary>
/// <param name="Item">Its field, index, member or ID.</param>
/// <param name="Name">The same, for display.</param>
/// <param name="Value">Its value or score, or null for a set.</param>
internal sealed record ShownItem(byte[] Item, string Name, ShownBytes? Value)
{
    /// <summary>The member of a set, which is edited like a value.</summary>
    public ShownBytes? Member { get; init; }

    /// <summary>The first fields of a stream entry.</summary>
    public IReadOnlyList<ShownField>? Fields { get; init; }

    /// <summary>The number of fields of a stream entry.</summary>
    public int? FieldCount { get; init; }
}

/// <summary>A field of a stream entry.</summary>
internal sealed record ShownField(string Name, ShownBytes Value);

/// <summary>An entry, with one page of its elements if it is a collection.</summary>
/// <param name="Type">The type, as Redis names it.</param>
/// <param name="Version">The version as text, because it can exceed the precision of JavaScript's numbers.</param>
/// <param name="ExpiresAt">The expiry, or null for none.</param>
/// <param name="Bytes">The size of a string, or the memory of a collection.</param>
/// <param name="Value">A string's value.</param>
/// <param name="Items">A page of elements.</param>
/// <param name="Cursor">The cursor of the next page, or null if there is none.</param>
internal sealed record ShownEntry(
    string Type, string Version, DateTimeOffset? ExpiresAt, long Bytes, ShownBytes? Value, IReadOnlyList<ShownItem> Items, string? Cursor)
{
    /// <summary>The number of elements of a collection.</summary>
    public long? Length { get; init; }

    /// <summary>The consumer groups of a stream.</summary>
    public Listed<ShownGroup>? Groups { get; init; }
}

/// <summary>The start of a list.</summary>
/// <param name="Items">The first items.</param>
/// <param name="Count">The number of all items.</param>
internal sealed record Listed<T>(IReadOnlyList<T> Items, int Count);

/// <summary>A consumer group.</summary>
/// <param name="Item">Its name.</param>
/// <param name="Name">The same, for display.</param>
/// <param name="Consumers">The number of consumers.</param>
/// <param name="Pending">The number of entries that were delivered and not acknowledged.</param>
/// <param name="LastDeliveredId">The ID of the last delivered entry.</param>
/// <param name="Lag">The number of entries that were not delivered yet, or null if deletions make it unknown.</param>
internal sealed record ShownGroup(byte[] Item, string Name, long Consumers, long Pending, string LastDeliveredId, long? Lag);

/// <summary>A consumer, with its unacknowledged entries and the time since it last tried to read.</summary>
internal sealed record ShownConsumer(string Name, long Pending, long IdleMs);
