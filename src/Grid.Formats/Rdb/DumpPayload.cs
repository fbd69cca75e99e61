using System.Buffers.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Checksums;
using Grid.Formats.Collections;

namespace Grid.Formats.Rdb;

/// <summary>The format of DUMP and RESTORE: <c>[RDB type] [RDB value] [RDB version u16] [CRC-64 of the preceding bytes]</c>.</summary>
internal static class DumpPayload
{
    public const int FooterBytes = sizeof(ushort) + RdbFormat.ChecksumBytes;

    /// <summary>The oldest versions that have the types that Grid writes. A server rejects a version above its own.</summary>
    private const ushort Version = 9, StreamVersion = 10, ExpiringHashVersion = 12;

    /// <summary>The version of Redis 8.8. Every server of the original listpack dialect rejects it, and so does not crash.</summary>
    private const ushort RevisedDialectVersion = 14;

    /// <summary>Appends the footer to a buffer that contains a type and a value.</summary>
    /// <param name="payload">The buffer.</param>
    /// <param name="needsRevisedDialect">Whether the value can be read only in <see cref="ListpackDialect.Revised"/>.</param>
    public static void Seal(PooledBuffer payload, bool needsRevisedDialect)
    {
        ushort version = payload.Span[0] switch
        {
            RdbFormat.StreamType => needsRevisedDialect ? RevisedDialectVersion : StreamVersion,
            RdbFormat.RedisExpiringHashType => ExpiringHashVersion,
            RdbFormat.ValkeyExpiringHashType => RdbFormat.OldestValkeyVersion,
            _ => Version,
        };
        Seal(payload, version);
    }

    /// <summary>Appends the footer with an RDB version.</summary>
    public static void Seal(PooledBuffer payload, ushort version)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(payload.GetSpan(sizeof(ushort)), version);
        payload.Advance(sizeof(ushort));
        RdbWriter.WriteChecksum(payload, Crc64Jones.Append(0, payload.Span));
    }

    /// <summary>Returns whether there is a value and a valid footer.</summary>
    public static bool IsIntact(ReadOnlySpan<byte> payload) => payload.Length > FooterBytes && HasValidFooter(payload);

    /// <summary>Returns whether the version is known and the checksum matches.</summary>
    public static bool HasValidFooter(ReadOnlySpan<byte> payload) =>
        payload.Length >= FooterBytes
        && VersionOf(payload) is <= RdbFormat.NewestRedisVersion or (>= RdbFormat.OldestValkeyVersion and <= RdbFormat.NewestValkeyVersion)
        && BinaryPrimitives.ReadUInt64LittleEndian(payload[^RdbFormat.ChecksumBytes..]) == Crc64Jones.Append(0, payload[..^RdbFormat.ChecksumBytes]);

    /// <summary>Returns the type of an intact payload, or null if Grid has no such type.</summary>
    public static EntryType? TypeOf(ReadOnlySpan<byte> payload) =>
        payload[0] == RdbFormat.StringType ? EntryType.String : RdbCollectionDecoder.TypeOf(payload[0], IsValkey(payload));

    /// <summary>Decodes an intact payload of a known type. A string arrives as the value of one item.</summary>
    /// <exception cref="RdbFormatException">The value is invalid, or an element is too large.</exception>
    public static void Read(ReadOnlySpan<byte> payload, int maxStringBytes, IRdbItemHandler handler)
    {
        using RdbFieldReader input = new(Fail, maxStringBytes);
        bool isString = payload[0] == RdbFormat.StringType;
        input.Begin(isString ? [RdbField.String] : new RdbCollectionDecoder(input, handler).Value(payload[0], IsValkey(payload)));
        ReadOnlySpan<byte> value = payload[1..^FooterBytes];
        if (input.Read(value, out int consumed) > 0 || consumed < value.Length)
            throw Fail(RdbError.Corrupt, "the value does not end where the payload does");
        if (input.OversizedBytes > 0)
            throw Fail(RdbError.TooLarge, $"an element has {input.OversizedBytes} bytes");
        if (isString)
            handler.OnItem(new Item([], input.Text), expiryUnixMs: 0);
    }

    private static RdbFormatException Fail(RdbError error, string detail) => new(error, detail, offset: 0);

    private static int VersionOf(ReadOnlySpan<byte> payload) => BinaryPrimitives.ReadUInt16LittleEndian(payload[^FooterBytes..]);

    private static bool IsValkey(ReadOnlySpan<byte> payload) => VersionOf(payload) >= RdbFormat.OldestValkeyVersion;
}
