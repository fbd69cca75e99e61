using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>A holder's request for a cache lease on one shard, which also acknowledges invalidations.</summary>
/// <remarks>It is the key of the first operation in a batch that has one poll for each keyspace.</remarks>
/// <param name="Number">Increases with each request of the holder to the shard. The primary ignores earlier ones.</param>
/// <param name="Session">The session under which the holder has entries, or 0 if it has none.</param>
/// <param name="Acknowledged">The sequence number of the last invalidation that the holder has applied in that session.</param>
/// <param name="IsFinal">Whether the holder has dropped its entries and wants no further lease.</param>
/// <param name="Name">Identifies the holder's process to operators.</param>
/// <param name="Uses">The hashes of keys that the holder has read, for the eviction policy.</param>
internal sealed record CacheLeaseRequest(long Number, int Session, long Acknowledged, bool IsFinal, string Name, ulong[] Uses)
{
    public const int MaxUses = 256;
    public const int MaxNameLength = 80;

    public byte[] Encode()
    {
        PooledBuffer buffer = PooledBuffer.Rent(128);
        buffer.WriteVarLong(Number);
        buffer.WriteVarInt(Session);
        buffer.WriteVarLong(Acknowledged);
        buffer.WriteByte(IsFinal ? (byte)1 : (byte)0);
        buffer.WriteText(Name);
        buffer.WriteVarInt(Uses.Length);
        foreach (ulong hash in Uses)
            buffer.WriteUInt64(hash);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    /// <summary>Decodes a request. It ignores any further bytes, which later versions can add.</summary>
    /// <exception cref="MalformedException">The request is corrupt.</exception>
    public static CacheLeaseRequest Decode(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        long number = reader.ReadVarLong();
        int session = reader.ReadVarInt();
        long acknowledged = reader.ReadVarLong();
        bool isFinal = reader.ReadByte() != 0;
        string name = ToPrintable(reader.ReadBytes());
        int count = reader.ReadVarInt();
        if (count > MaxUses)
            throw new MalformedException($"A request for a cache lease reports {count} keys; the limit is {MaxUses}.");
        ulong[] uses = count == 0 ? [] : new ulong[count];
        for (int i = 0; i < count; i++)
            uses[i] = reader.ReadUInt64();
        return new CacheLeaseRequest(number, session, acknowledged, isFinal, name, uses);
    }

    /// <summary>The name appears in logs and terminals.</summary>
    private static string ToPrintable(ReadOnlySpan<byte> name)
    {
        Span<byte> printable = stackalloc byte[Math.Min(name.Length, MaxNameLength)];
        for (int i = 0; i < printable.Length; i++)
            printable[i] = name[i] is >= (byte)' ' and <= (byte)'~' ? name[i] : (byte)'?';
        return Encoding.ASCII.GetString(printable);
    }
}
