using System.Runtime.CompilerServices;

namespace Grid.Formats.Binary;

/// <summary>Reads varints for the decoders of common cases, which return false and leave errors to <see cref="SpanReader"/>.</summary>
internal static class ShortFields
{
    /// <summary>Reads a varint of one or two bytes at <paramref name="position"/>, and advances past it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryReadLength(ReadOnlySpan<byte> data, ref int position, out int value)
    {
        value = 0;
        if ((uint)position >= (uint)data.Length)
            return false;
        value = data[position++];
        if (value < 0x80)
            return true;
        if ((uint)position >= (uint)data.Length || data[position] >= 0x80)
            return false;
        value = (value & 0x7F) | (data[position++] << 7);
        return true;
    }

    /// <summary>Reads a varint of up to nine bytes at <paramref name="position"/>, and advances past it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryReadNumber(ReadOnlySpan<byte> data, ref int position, out long value)
    {
        value = 0;
        for (int shift = 0; shift < 63 && (uint)position < (uint)data.Length; shift += 7)
        {
            long group = data[position++];
            value |= (group & 0x7F) << shift;
            if (group < 0x80)
                return true;
        }

        return false;
    }
}
