using System.Buffers.Binary;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Mutations;

/// <summary>
/// The entry of the staging keyspace which says that a backing store may lack a key's current state. If the key is missing, that state is
/// a delete.
/// </summary>
/// <remarks>
/// The key is <c>store-mark:[id u64]</c>, and the value <c>[version u8] [lineage u32] [since varint] [keyspace] [key] [history]</c>.
/// </remarks>
internal readonly ref struct UnsavedMark
{
    public const int KeyLength = 19;

    /// <summary>An upper bound on what a mark adds to a mutation, besides its key.</summary>
    public const int MaxOverheadBytes = 400;

    private const byte FormatVersion = 1;

    /// <summary>The first four bytes of the shard's lineage, which changes when an operator accepts a loss.</summary>
    public uint Lineage { get; init; }

    /// <summary>The time of the first unsaved write, on the clock that stored expiries use.</summary>
    public long SinceMs { get; init; }

    public ReadOnlySpan<byte> Keyspace { get; init; }

    public ReadOnlySpan<byte> Key { get; init; }

    /// <summary>The history, or null if the key's current state is all that the store needs.</summary>
    public RowHistory? History { get; init; }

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
            History = reader.Remaining > 0 ? RowHistory.Read(ref reader) : null,
        };
    }

    public void Write(PooledBuffer value)
    {
        value.WriteByte(FormatVersion);
        value.WriteUInt32(Lineage);
        value.WriteVarLong(SinceMs);
        value.WriteBytes(Keyspace);
        value.WriteBytes(Key);
        History?.Write(value);
    }
}

/// <summary>The entry of the staging keyspace that has the fences of a shard's batches.</summary>
/// <remarks>The key is <c>store-fence:[keyspace]</c>. A record that version 0.4.0 has stored has only the first field, the epoch.</remarks>
/// <param name="Sent">The fence of the latest batch that may have been sent.</param>
/// <param name="Confirmed">The latest fence that the database is known to have stored, or the default.</param>
/// <param name="HistoriesFrom">
/// The version below which the history of a mark is void, because version 0.4.0 has stored the mark without updating it.
/// </param>
internal readonly record struct StoreFenceRecord(FencePosition Sent, FencePosition Confirmed, ulong HistoriesFrom)
{
    public static byte[] KeyOf(string keyspace) => Encoding.UTF8.GetBytes($"store-fence:{keyspace}");

    /// <summary>Reads the record from the value and the version of its entry.</summary>
    /// <exception cref="MalformedException">The record is corrupt.</exception>
    public static StoreFenceRecord Read(ReadOnlySpan<byte> value, ulong version)
    {
        SpanReader reader = new(value);
        return value.Length == sizeof(long)
            ? new StoreFenceRecord(new FencePosition(reader.ReadInt64(), 0), Confirmed: default, version)
            : new StoreFenceRecord(FencePosition.Read(ref reader), FencePosition.Read(ref reader), reader.ReadUInt64());
    }

    public void Write(PooledBuffer value)
    {
        Sent.Write(value);
        Confirmed.Write(value);
        value.WriteUInt64(HistoriesFrom);
    }
}

/// <summary>The keys of the other entries that backing stores have in the staging keyspace.</summary>
internal static class StoreRecordKeys
{
    /// <summary>Returns the key of the fingerprint of the model with which a keyspace's entries were loaded.</summary>
    public static byte[] OfModel(string keyspace) => Encoding.UTF8.GetBytes($"store-model:{keyspace}");

    /// <summary>Returns the key of the empty, expiring entry which says that the database may have committed an undecided call.</summary>
    public static byte[] OfDoubt(StoreCallId call) => Encoding.UTF8.GetBytes($"store-doubt:{call.Client:x}:{call.Number:x}");

    /// <summary>Returns the key of the expiring entry that has the number of a client's latest such call on a key.</summary>
    public static byte[] OfLatestDoubt(ulong client, ulong keyHash) => Encoding.UTF8.GetBytes($"store-latest:{client:x}:{keyHash:x}");
}
