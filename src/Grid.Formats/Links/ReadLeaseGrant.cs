using System.Buffers.Binary;
using Grid.Formats.Binary;

namespace Grid.Formats.Links;

/// <summary>The body of a heartbeat that lets a replica answer linearizable reads.</summary>
/// <param name="FromMs">The send time of one of the replica's acknowledgements, on the replica's monotonic clock.</param>
/// <param name="DurationMs">The duration of the lease from that time.</param>
/// <param name="UnixMs">The primary's expiry clock when that acknowledgement arrived.</param>
/// <param name="WallAheadMs">How far the primary's wall clock is ahead of its expiry clock.</param>
/// <param name="Excluded">The bits of the keyspaces that the lease does not cover.</param>
/// <param name="Evicting">The bits of the keyspaces whose uses the replica must report.</param>
internal readonly record struct ReadLeaseGrant(
    long FromMs, long DurationMs, long UnixMs, long WallAheadMs, UInt128 Excluded, UInt128 Evicting)
{
    /// <summary>The encoded size: four fields of 64 bits, and two of 128.</summary>
    public const int Length = 64;

    /// <exception cref="MalformedException">The body is too short.</exception>
    public static ReadLeaseGrant Read(ReadOnlySpan<byte> body)
    {
        SpanReader reader = new(body);
        return new ReadLeaseGrant(
            reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64(), ReadBits(ref reader), ReadBits(ref reader));
    }

    /// <summary>Writes <see cref="Length"/> bytes, and returns them.</summary>
    public ReadOnlySpan<byte> Write(Span<byte> body)
    {
        BinaryPrimitives.WriteInt64LittleEndian(body, FromMs);
        BinaryPrimitives.WriteInt64LittleEndian(body[8..], DurationMs);
        BinaryPrimitives.WriteInt64LittleEndian(body[16..], UnixMs);
        BinaryPrimitives.WriteInt64LittleEndian(body[24..], WallAheadMs);
        BinaryPrimitives.WriteUInt128LittleEndian(body[32..], Excluded);
        BinaryPrimitives.WriteUInt128LittleEndian(body[48..], Evicting);
        return body[..Length];
    }

    private static UInt128 ReadBits(ref SpanReader reader) => new(lower: reader.ReadUInt64(), upper: reader.ReadUInt64());
}
