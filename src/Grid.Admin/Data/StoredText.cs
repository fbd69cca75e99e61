using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using System.Text.Unicode;

namespace Grid.Admin.Data;

/// <summary>Converts stored values to and from text without knowing their type, for the command line and the admin page.</summary>
internal static class StoredText
{
    /// <summary>Decodes UTF-8. Returns null if the bytes are not valid UTF-8.</summary>
    public static string? TryText(ReadOnlySpan<byte> bytes) => Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : null;

    /// <summary>Formats a <see cref="decimal"/> that a typed keyspace stored. Returns null for any other value.</summary>
    /// <remarks>
    /// The Orleans serializer writes a field header, the length, and then the flags, the high 32 bits and the low 64 bits. The flags contain
    /// two zero bytes, so text is never mistaken for a number.
    /// </remarks>
    public static string? TryDecimal(ReadOnlySpan<byte> value)
    {
        if (value is not [0x40, 0x21, 0, 0, <= 28 and byte scale, (0 or 0x80) and byte sign, .. { Length: 12 } digits])
            return null;
        int high = BinaryPrimitives.ReadInt32LittleEndian(digits);
        int low = BinaryPrimitives.ReadInt32LittleEndian(digits[4..]);
        int middle = BinaryPrimitives.ReadInt32LittleEndian(digits[8..]);
        return new decimal(low, middle, high, isNegative: sign != 0, scale).ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>Returns the bytes that a typed keyspace stores for a <see cref="decimal"/>.</summary>
    public static byte[] Encode(decimal number)
    {
        int[] bits = decimal.GetBits(number);
        byte[] value = [0x40, 0x21, .. new byte[sizeof(decimal)]];
        foreach ((int index, int part) in ((int[])[bits[3], bits[2], bits[0], bits[1]]).Index())
            BinaryPrimitives.WriteInt32LittleEndian(value.AsSpan(2 + (sizeof(int) * index)), part);
        return value;
    }
}
