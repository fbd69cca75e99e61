using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Binary;

namespace Grid.Formats.Mutations;

/// <summary>
/// The most common mutation: a client's set without a result, whose key and value are each shorter than 16 KiB. Decoding it costs a
/// fraction of a <see cref="Mutation"/>, because it has few fields and holds positions instead of spans.
/// </summary>
internal readonly record struct SetMutation(MutationOrigin Origin, int Keyspace, int KeyStart, int KeyLength, int ValueLength, long ExpiryUnixMs)
{
    public int ValueStart => KeyStart + KeyLength;

    /// <summary>The position after the mutation.</summary>
    public int End => ValueStart + ValueLength;

    /// <summary>Decodes the mutation at <paramref name="position"/>. Returns false for another mutation or corrupt data.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ReadOnlySpan<byte> log, int position, out SetMutation set)
    {
        set = default;
        if ((uint)position >= (uint)log.Length
            || log[position++] != ((byte)MutationKind.Set | Mutation.OriginBit)
            || !ShortFields.TryReadLength(log, ref position, out int session)
            || !ShortFields.TryReadNumber(log, ref position, out long number)
            || !ShortFields.TryReadNumber(log, ref position, out long aboveFloor)
            || !ShortFields.TryReadLength(log, ref position, out int keyspace)
            || !ShortFields.TryReadLength(log, ref position, out int keyLength)
            || !ShortFields.TryReadLength(log, ref position, out int valueLength)
            || log.Length - position < sizeof(long) + keyLength + valueLength)
        {
            return false;
        }

        long expiry = BinaryPrimitives.ReadInt64LittleEndian(log[position..]);
        set = new(new MutationOrigin(session, number, number - aboveFloor), keyspace, position + sizeof(long), keyLength, valueLength, expiry);
        return number != 0 && aboveFloor <= number && expiry >= 0;
    }
}
