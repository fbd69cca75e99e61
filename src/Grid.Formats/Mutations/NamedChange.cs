using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Mutations;

/// <summary>A <see cref="KeyChange"/> for another cluster, which names its keyspace because IDs differ between shards.</summary>
/// <remarks>Layout: <c>[name length varint] [name] [change with the keyspace ID 0]</c>.</remarks>
internal readonly ref struct NamedChange(ReadOnlySpan<byte> keyspace, KeyChange change)
{
    /// <summary>The keyspace's name in UTF-8.</summary>
    public ReadOnlySpan<byte> Keyspace { get; } = keyspace;

    public KeyChange Change { get; } = change;

    /// <exception cref="MalformedException">The change is incomplete or of an unknown kind.</exception>
    public static NamedChange Read(scoped ref SpanReader reader) => new(reader.ReadBytes(), KeyChange.Read(ref reader));

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteBytes(Keyspace);
        (Change with { Keyspace = 0 }).Write(buffer);
    }
}
