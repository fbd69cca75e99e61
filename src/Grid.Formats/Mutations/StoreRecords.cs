using System.Buffers.Binary;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Mutations;

/// <summary>
/// The entry of the staging keyspace which says that a backing store may lack a key's current state. If the key is missing, that state is
/// a delete. It requires format level 4.
/// </summary>
/// <remarks>The key is <c>store-mark:[id u64]</c>, and the value <c>[version u8] [lineage u32] [since varint] [keyspace] [key]</c>.</remarks>
internal readonly ref struct UnsavedMark
{
    public const int KeyLength = 19;

    /// <summary>An upper bound on what a mark adds to a mutation, besides its key.</summary>
    public const int MaxOverheadBytes = 320;

    private const byte FormatVersion = 1;

    /// <summary>The first four bytes of the shard's lineage, which changes when an operator accepts a loss.</summary>
    public uint Lineage { get; init; }

    /// <summary>The time of the first unsaved write, on the clock that stored expiries use.</summary>
    public long SinceMs { get; init; }

    public ReadOnlySpan<byte> Keyspace { get; init; }

    public ReadOnlySpan<byte> Key { get; init; }

    private static ReadOnlySpan<byte> Prefix => "store-mark:"u8;

    /// <summary>Writes the key of a mark to a destination of <see cref="KeyLength"/> bytes, and returns it.</summary>
    public static ReadOnlySpan<byte> WriteKey(Span<byte> destination, ulong id)
    {
        Prefix.CopyTo(destination);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[Prefix.Length..], id);
        return destination;
    }

    public static bool TryReadKey(ReadOnlySpan<byte> key, out ulong id)
    {
        bool isMark = key.Length == KeyLength && key.StartsWith(Prefix);
        id = isMark ? BinaryPrimitives.ReadUInt64LittleEndian(key[Prefix.Length..]) : 0;
        return isMark;
    }

    /// <exception cref="MalformedException">The mark is corrupt or has an unknown version.</exception>
    public static UnsavedMark Read(ReadOnlySpan<byte> value)
    {
        SpanReader reader = new(value);
        if (reader.ReadByte() is not FormatVersion and var version)
            throw new MalformedException($"Version {version} of the mark of an unsaved entry is not known to this version.");
        return new UnsavedMark
        {
            Lineage = reader.ReadUInt32(),
            SinceMs = reader.ReadVarLong(),
            Keyspace = reader.ReadBytes(),
            Key = reader.ReadBytes(),
        };
    }

    public void Write(PooledBuffer value)
    {
        value.WriteByte(FormatVersion);
        value.WriteUInt32(Lineage);
        value.WriteVarLong(SinceMs);
        value.WriteBytes(Keyspace);
        value.WriteBytes(Key);
    }
}

/// <summary>The entry of the staging keyspace that has the highest epoch of a shard's batches. It requires format level 4.</summary>
/// <remarks>The key is <c>store-fence:[keyspace]</c>, and the value <c>[epoch i64]</c>.</remarks>
internal static class StoreFenceRecord
{
    public static byte[] KeyOf(string keyspace) => Encoding.UTF8.GetBytes($"store-fence:{keyspace}");

    /// <exception cref="MalformedException">The record is corrupt.</exception>
    public static long Read(ReadOnlySpan<byte> value) => new SpanReader(value).ReadInt64();

    public static void Write(PooledBuffer value, long epoch) => value.WriteInt64(epoch);
}
