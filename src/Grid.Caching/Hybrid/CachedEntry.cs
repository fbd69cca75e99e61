using System.Buffers;
using System.Text;
using Grid.Client;

namespace Grid.Caching.Hybrid;

/// <summary>A tag and the mark that it had when an entry was stored. The entry is valid only while the tag has this mark.</summary>
internal readonly record struct TagMark(string Tag, Guid Mark);

/// <summary>A cache entry as it is stored in the grid.</summary>
/// <remarks>
/// Layout: <c>[kind] [tag count i32] [tag: length-prefixed UTF-8, mark 16 B]... [value]</c>. A tombstone has only the kind.
/// </remarks>
/// <param name="Tags">The tags.</param>
/// <param name="Value">The serialized value; null if the value is null.</param>
internal sealed record CachedEntry(TagMark[] Tags, ReadOnlyMemory<byte>? Value)
{
    public const int MarkLength = 16;

    private const byte RemovedKind = 0;
    private const byte ValueKind = 1;
    private const byte NullKind = 2;

    /// <summary>
    /// The tombstone of a recently removed entry. It stops a factory that started before the removal from storing its result.
    /// </summary>
    public static ReadOnlySpan<byte> Removed => [RemovedKind];

    /// <summary>The deserialized value, if its type is immutable and callers can share it.</summary>
    public object? Shared { get; set; }

    /// <summary>
    /// The version that the key must have in the grid for this entry to be current, or 0 if that is unknown. It is set only in a keyspace
    /// with leases, before other threads see the entry.
    /// </summary>
    public ulong Version { get; set; }

    /// <summary>The last type for which the value is known to have all members, or null.</summary>
    public Type? CompleteAs { get; set; }

    /// <summary>Why the value would not be read back as it is, or null if the entry can be stored.</summary>
    public GridSerializationException? Refusal { get; init; }

    /// <summary>Parses an entry. Returns null for a tombstone or an unknown kind.</summary>
    public static CachedEntry? Read(byte[] bytes)
    {
        if (bytes.Length == 0 || bytes[0] is not (ValueKind or NullKind))
            return null;
        using MemoryStream stream = new(bytes, 1, bytes.Length - 1);
        using BinaryReader reader = new(stream);
        TagMark[] tags = new TagMark[reader.ReadInt32()];
        for (int i = 0; i < tags.Length; i++)
            tags[i] = new TagMark(reader.ReadString(), new Guid(reader.ReadBytes(MarkLength)));
        return new CachedEntry(tags, bytes[0] == NullKind ? default(ReadOnlyMemory<byte>?) : bytes.AsMemory(1 + (int)stream.Position));
    }

    /// <summary>Serializes the entry.</summary>
    public byte[] Write()
    {
        ArrayBufferWriter<byte> bytes = new(64 + (Value?.Length ?? 0));
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream, Encoding.UTF8);
        writer.Write(Value is null ? NullKind : ValueKind);
        writer.Write(Tags.Length);
        foreach (TagMark tag in Tags)
        {
            writer.Write(tag.Tag);
            writer.Write(tag.Mark.ToByteArray());
        }

        writer.Flush();
        bytes.Write(stream.GetBuffer().AsSpan(0, (int)stream.Length));
        if (Value is { } value)
            bytes.Write(value.Span);
        return bytes.WrittenSpan.ToArray();
    }
}
