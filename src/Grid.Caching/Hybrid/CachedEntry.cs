using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Caching.Hybrid;

/// <summary>A cache entry as it is stored in the grid.</summary>
/// <remarks>
/// Layout: <c>[kind] [tag count i32] [tag: length-prefixed UTF-8, mark 16 B]... [value]</c>. A tombstone has only the kind.
/// </remarks>
/// <param name="Tags">The tags.</param>
/// <param name="Value">The serialized value; null if the value is null.</param>
internal sealed record CachedEntry(TagMark[] Tags, ReadOnlyMemory<byte>? Value)
{
    private const byte RemovedKind = 0;
    private const byte ValueKind = 1;
    private const byte NullKind = 2;

    /// <summary>
    /// The tombstone of an entry that was recently removed or is being created. It gives the key a version, on which the storing of a
    /// factory's result depends.
    /// </summary>
    public static ReadOnlySpan<byte> Removed => [RemovedKind];

    /// <summary>The deserialized value, if its type is immutable and callers can share it.</summary>
    public object? Shared { get; set; }

    /// <summary>
    /// The version that the key must have in the grid for this entry to be current, or 0 if that is unknown. It is set only in a keyspace
    /// with leases, before other threads see the entry.
    /// </summary>
    public ulong Version { get; set; }

    /// <summary>The revision of the node's marks at which all tags were last found valid, or 0.</summary>
    public long CheckedRevision { get; set; }

    /// <summary>The last type for which the value is known to have all members, or null.</summary>
    public Type? CompleteAs { get; set; }

    /// <summary>Why the value would not be read back as it is, or null if the entry can be stored.</summary>
    public GridSerializationException? Refusal { get; init; }

    /// <summary>Parses an entry. Returns null for a tombstone or an unknown kind.</summary>
    public static CachedEntry? Read(byte[] bytes)
    {
        if (bytes.Length == 0 || bytes[0] is not (ValueKind or NullKind))
            return null;
        SpanReader reader = new(bytes.AsSpan(1));
        TagMark[] tags = TagMark.Read(ref reader);
        return new CachedEntry(tags, bytes[0] == NullKind ? default(ReadOnlyMemory<byte>?) : bytes.AsMemory(1 + reader.Position));
    }

    /// <summary>Serializes the entry to a buffer, which the caller releases.</summary>
    public PooledBuffer Write()
    {
        PooledBuffer bytes = PooledBuffer.Rent(1 + TagMark.MaxSizeOf(Tags) + (Value?.Length ?? 0));
        bytes.WriteByte(Value is null ? NullKind : ValueKind);
        TagMark.Write(Tags, bytes);
        bytes.Write(Value.GetValueOrDefault().Span);
        return bytes;
    }
}
