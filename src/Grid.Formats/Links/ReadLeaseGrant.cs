using System.Buffers.Binary;
using Grid.Formats.Binary;

namespace Grid.Formats.Links;

/// <summary>The body of a heartbeat that lets a replica answer linearizable reads. Versions before 0.7.0 ignore it.</summary>
/// <param name="FromMs">The send time of one of the replica's acknowledgements, on the replica's monotonic clock.</param>
/// <param name="DurationMs">The duration of the lease from that time.</param>
/// <param name="UnixMs">The primary's expiry clock when that acknowledgement arrived.</param>
/// <param name="WallAheadMs">How far the primary's wall clock is ahead of its expiry clock.</param>
/// <param name="Excluded">The bits of the keyspaces that the lease does not cover.</param>
/// <param name="Evicting">The bits of the keyspaces whose uses the replica must report.</param>
internal readonly record struct ReadLeaseGrant(long FromMs, long DurationMs, long UnixMs, long WallAheadMs, ulong Excluded, ulong Evicting)
{
    /// <summary>The encoded size: six fields of 64 bits.</summary>
    public const int Length = 48;

    /// <exception cref="MalformedException">The body is too short.</exception>
    public static ReadLeaseGrant Read(ReadOnlySpan<byte> body)
    {
        SpanReader reader = new(body);
        return new ReadLeaseGrant(
            reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64(), reader.ReadUInt64(), reader.ReadUInt64());
    }

    /// <summary>Writes <see cref="Length"/> bytes, and returns them.</summary>
    public ReadOnlySpan<byte> Write(Span<byte> body)
    {
        BinaryPrimitives.WriteInt64LittleEndian(body, FromMs);
        BinaryPrimitives.WriteInt64LittleEndian(body[8..], DurationMs);
        BinaryPrimitives.WriteInt64LittleEndian(body[16..], UnixMs);
        BinaryPrimitives.WriteInt64LittleEndian(body[24..], WallAheadMs);
        BinaryPrimitives.WriteUInt64LittleEndian(body[32..], Excluded);
        BinaryPrimitives.WriteUInt64LittleEndian(body[40..], Evicting);
        return body[..Length];
    }
}
