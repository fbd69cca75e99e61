using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace Grid.Formats.Rdb;

/// <content>The loop for the elements that make up most of a snapshot. It is optimized from its first call.</content>
public sealed partial class RdbReader
{
    /// <summary>
    /// Reads consecutive string entries that are complete, unencoded and within the limits. It stops before anything else, including errors.
    /// </summary>
    /// <returns>The number of bytes consumed.</returns>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private int ReadPlainStrings(ReadOnlySpan<byte> input)
    {
        const int ExpiryBytes = 1 + sizeof(long);
        ReadOnlySpan<byte> left = input;
        while (true)
        {
            bool expires = left.Length > ExpiryBytes && left[0] == RdbFormat.ExpiryMs;
            ReadOnlySpan<byte> rest = expires ? left[ExpiryBytes..] : left;
            if (rest is not [RdbFormat.StringType, ..])
                break;
            rest = rest[1..];
            if (!TryTakePlain(ref rest, _options.KeyBytesMax, out ReadOnlySpan<byte> key)
                || !TryTakePlain(ref rest, _options.ValueBytesMax, out ReadOnlySpan<byte> value))
            {
                break;
            }

            Entries++;
            _handler.OnString(key, value, expires ? BinaryPrimitives.ReadInt64LittleEndian(left[1..]) : null);
            BytesConsumed += left.Length - rest.Length;
            left = rest;
        }

        return input.Length - left.Length;
    }

    /// <summary>Takes a string whose length is encoded in one or two bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TryTakePlain(scoped ref ReadOnlySpan<byte> input, int bytesMax, out ReadOnlySpan<byte> text)
    {
        text = default;
        if (input is not [< RdbFormat.Length32 and var first, var second, ..])
            return false;
        int header = first < RdbFormat.Length14 ? 1 : 2;
        int length = header == 1 ? first : ((first - RdbFormat.Length14) << 8) | second;
        if (length > bytesMax || length > input.Length - header)
            return false;
        text = input.Slice(header, length);
        input = input[(header + length)..];
        return true;
    }
}
