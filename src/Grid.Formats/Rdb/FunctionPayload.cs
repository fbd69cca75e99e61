using Grid.Formats.Buffers;

namespace Grid.Formats.Rdb;

/// <summary>The format of FUNCTION DUMP: <c>[F5] [RDB string]</c> for the code of each library, and the footer of a <see cref="DumpPayload"/>.</summary>
internal static class FunctionPayload
{
    /// <summary>The first RDB version with functions, that of Redis 7.0.</summary>
    private const ushort Version = 10;

    public static byte[] Write(IEnumerable<byte[]> libraries)
    {
        PooledBuffer payload = PooledBuffer.Rent(256);
        RdbWriter rdb = new(payload);
        foreach (byte[] code in libraries)
            rdb.WriteFunctionLibrary(code);
        DumpPayload.Seal(payload, Version);
        byte[] bytes = payload.Span.ToArray();
        payload.Release();
        return bytes;
    }

    /// <summary>Returns the code of each library.</summary>
    /// <exception cref="RdbFormatException">The payload is invalid, or the code has more than <paramref name="maxBytes"/> in total.</exception>
    public static List<byte[]> Read(ReadOnlySpan<byte> payload, int maxBytes)
    {
        if (!DumpPayload.HasValidFooter(payload))
            throw Fail(RdbError.Corrupt, "the version or checksum is wrong");
        using RdbFieldReader input = new(Fail, maxBytes);
        List<byte[]> libraries = [];
        for (ReadOnlySpan<byte> rest = payload[..^DumpPayload.FooterBytes]; !rest.IsEmpty;)
        {
            input.Begin([RdbField.String]);
            if (rest[0] != RdbFormat.Function2 || input.Read(rest[1..], out int consumed) > 0)
                throw Fail(RdbError.Corrupt, "an element is not a library");
            if (input.OversizedBytes > 0 || (maxBytes -= input.Text.Length) < 0)
                throw Fail(RdbError.TooLarge, "the libraries are too large");
            libraries.Add(input.Text.ToArray());
            rest = rest[(1 + consumed)..];
        }

        return libraries;
    }

    private static RdbFormatException Fail(RdbError error, string detail) => new(error, detail, offset: 0);
}
