using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;
using System.Globalization;
using System.Runtime.InteropServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>
/// Encodes values as bytes that sort as the values do in .NET. No key is a prefix of another, so keys can be concatenated, and inverting
/// their bytes reverses their order.
/// </summary>
internal static class OrderedKey
{
    private const byte NullTag = 1;
    private const byte NaNTag = 2;
    private const byte ValueTag = 3;
    private const byte EscapeByte = 0xF5;

    private const int MaxExponent = 30_000;

    private static readonly SearchValues<byte> SpecialTextBytes = SearchValues.Create([0, 1, 0xEE, 0xEF]);

    private enum NumberClass : byte
    {
        NegativeInfinity = 1,
        Negative,
        Zero,
        Positive,
        PositiveInfinity,
    }

    /// <summary>The key of null, which sorts first. A value of the wrong type is also null.</summary>
    public static ReadOnlySpan<byte> Null => [NullTag];

    /// <summary>A prefix of exactly the keys that are neither null nor NaN.</summary>
    public static ReadOnlySpan<byte> AnyValue => [ValueTag];

    /// <summary>Returns whether a key is neither null nor NaN.</summary>
    public static bool IsValue(ReadOnlySpan<byte> key) => key[0] == ValueTag;

    public static byte[] Of(QueryValue value) => QueryParts.Encode(buffer => Write(buffer, value));

    /// <summary>Appends the key of a value. Numbers of all kinds sort together, a floating-point number by its shortest text.</summary>
    public static void Write(PooledBuffer keys, in QueryValue value)
    {
        if (value.IsNumber)
        {
            WriteNumber(keys, value);
            return;
        }

        if (value.Kind != ValueKind.Key)
            keys.WriteByte(value.IsNull ? NullTag : ValueTag);
        switch (value.Kind)
        {
            case ValueKind.Key:
                keys.Write(value.Bytes);
                break;
            case ValueKind.Text:
                WriteText(keys, value.Bytes);
                break;
            case ValueKind.Boolean:
                keys.WriteByte(value.IsTrue ? (byte)1 : (byte)0);
                break;
            case ValueKind.Time or ValueKind.Instant or ValueKind.Duration:
                BinaryPrimitives.WriteInt64BigEndian(keys.GetSpan(sizeof(long)), value.Int64 ^ long.MinValue);
                keys.Advance(sizeof(long));
                break;
            case ValueKind.Guid:
                value.Guid.TryWriteBytes(keys.GetSpan(16), bigEndian: true, out int written);
                keys.Advance(written);
                break;
        }
    }

    /// <summary>Appends the sign, the decimal exponent and the significant digits of a number, so that no precision is lost.</summary>
    /// <returns>False, with nothing appended, if the text is not a number.</returns>
    public static bool TryWriteNumber(PooledBuffer keys, ReadOnlySpan<byte> text)
    {
        bool isNegative = text.StartsWith((byte)'-');
        if (!TrySplitNumber(isNegative ? text[1..] : text, out ReadOnlySpan<byte> whole, out ReadOnlySpan<byte> fraction, out int exponent))
            return false;
        int digits = whole.Length + fraction.Length;
        Span<byte> key = keys.GetSpan(digits + 5)[..(digits + 5)];
        (key[0], key[1]) = (ValueTag, (byte)(digits == 0 ? NumberClass.Zero : isNegative ? NumberClass.Negative : NumberClass.Positive));
        BinaryPrimitives.WriteUInt16BigEndian(key[2..], (ushort)(exponent + MaxExponent));
        whole.CopyTo(key[4..]);
        fraction.CopyTo(key[(4 + whole.Length)..]);
        key[^1] = 0;
        if (isNegative)
            Invert(key[2..]);
        keys.Advance(digits == 0 ? 2 : key.Length);
        return true;
    }

    /// <summary>Appends bytes, escaped and terminated. UTF-8 text then sorts like UTF-16 does.</summary>
    public static void WriteText(PooledBuffer keys, ReadOnlySpan<byte> text)
    {
        for (int at; (at = text.IndexOfAny(SpecialTextBytes)) >= 0; text = text[(at + 1)..])
        {
            keys.Write(text[..at]);

            // In UTF-16, U+E000 to U+FFFF follow the surrogates, whose UTF-8 forms start with F0 to F4.
            keys.Write([text[at] <= 1 ? (byte)1 : EscapeByte, (byte)(text[at] + 1)]);
        }

        keys.Write(text);
        keys.WriteByte(0);
    }

    /// <summary>Returns the number of bytes that <see cref="WriteText"/> appends.</summary>
    public static int LengthOfText(ReadOnlySpan<byte> text) => text.Length + text.CountAny(SpecialTextBytes) + 1;

    /// <summary>Returns the text of a key that has no escapes, or false for any other key.</summary>
    public static bool TryReadPlainText(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> text)
    {
        text = key is [ValueTag, .. var content, 0] ? content : [];
        return key is [ValueTag, .., 0] && !text.ContainsAny(SpecialTextBytes) && !text.Contains(EscapeByte);
    }

    /// <summary>Reverses the order of keys.</summary>
    public static void Invert(Span<byte> keys)
    {
        for (; keys.Length >= sizeof(ulong); keys = keys[sizeof(ulong)..])
            MemoryMarshal.Write(keys, ~MemoryMarshal.Read<ulong>(keys));
        foreach (ref byte value in keys)
            value = (byte)~value;
    }

    private static void WriteNumber(PooledBuffer keys, in QueryValue value)
    {
        Span<byte> text = stackalloc byte[40];
        int length;
        _ = value.Kind switch
        {
            ValueKind.Integer => Utf8Formatter.TryFormat(value.Int64, text, out length),
            ValueKind.Decimal => value.Decimal.TryFormat(text, out length, default, CultureInfo.InvariantCulture),
            ValueKind.Single => ((float)value.Double).TryFormat(text, out length, default, CultureInfo.InvariantCulture),
            _ => value.Double.TryFormat(text, out length, default, CultureInfo.InvariantCulture),
        };
        if (TryWriteNumber(keys, text[..length]))
            return;
        if (double.IsNaN(value.Double))
            keys.WriteByte(NaNTag);
        else
            keys.Write([ValueTag, (byte)(value.Double < 0 ? NumberClass.NegativeInfinity : NumberClass.PositiveInfinity)]);
    }

    /// <summary>Finds the significant digits of an unsigned number, and the power of ten that places the point before the first one.</summary>
    private static bool TrySplitNumber(ReadOnlySpan<byte> text, out ReadOnlySpan<byte> whole, out ReadOnlySpan<byte> fraction, out int exponent)
    {
        int e = text.IndexOfAny((byte)'e', (byte)'E');
        ReadOnlySpan<byte> digits = e < 0 ? text : text[..e];
        int point = digits.IndexOf((byte)'.');
        whole = point < 0 ? digits : digits[..point];
        fraction = point < 0 ? [] : digits[(point + 1)..];
        exponent = 0;
        if (whole.IsEmpty || whole.ContainsAnyExceptInRange((byte)'0', (byte)'9') || fraction.ContainsAnyExceptInRange((byte)'0', (byte)'9'))
            return false;
        short written = 0;
        if (e >= 0 && !(Utf8Parser.TryParse(text[(e + 1)..], out written, out int read) && e + 1 + read == text.Length))
            return false;
        whole = whole.TrimStart((byte)'0');
        fraction = fraction.TrimEnd((byte)'0');
        int leadingZeros = whole.IsEmpty ? fraction.Length - fraction.TrimStart((byte)'0').Length : 0;
        exponent = written + whole.Length - leadingZeros;
        fraction = fraction[leadingZeros..];
        whole = fraction.IsEmpty ? whole.TrimEnd((byte)'0') : whole;
        return Math.Abs(exponent) <= MaxExponent;
    }
}
