using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Commands.Relocation;

/// <summary>A whole string, or consecutive items of a collection exactly as they are stored, on the way to another shard.</summary>
/// <remarks>For the layout, see src/docs/reference/formats.md.</remarks>
internal readonly ref struct EntryPiece
{
    public ReadOnlySpan<byte> Key { get; init; }

    public EntryType Type { get; init; }

    /// <summary>The entry's version in the shard that it leaves.</summary>
    public ulong Version { get; init; }

    /// <summary>The expiry on the clock that stored expiries use, or 0.</summary>
    public long Expiry { get; init; }

    /// <summary>The rank of the first item, or 0 for a string.</summary>
    public long Rank { get; init; }

    /// <summary>The rank at which the next piece starts, or 0 if this one is the last.</summary>
    public long NextRank { get; init; }

    /// <summary>The string, or the packed items.</summary>
    public ReadOnlySpan<byte> Body { get; init; }

    /// <exception cref="MalformedException">The piece is incomplete or has an unknown type.</exception>
    public static EntryPiece Read(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        EntryPiece piece = new()
        {
            Type = (EntryType)reader.ReadByte(),
            Key = reader.ReadBytes(),
            Version = reader.ReadUInt64(),
            Expiry = reader.ReadInt64(),
            Rank = reader.ReadInt64(),
            NextRank = reader.ReadInt64(),
            Body = reader.Read(reader.Remaining),
        };
        return piece.Type > ExpiringHashLayout.Type
            ? throw new MalformedException($"A piece has the unknown type {(byte)piece.Type}.")
            : piece;
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte((byte)Type);
        buffer.WriteBytes(Key);
        buffer.WriteUInt64(Version);
        buffer.WriteInt64(Expiry);
        buffer.WriteInt64(Rank);
        buffer.WriteInt64(NextRank);
        buffer.Write(Body);
    }
}
