using System.Buffers.Text;
using System.Globalization;
using System.Text;

namespace Grid.Formats.Commands;

/// <summary>Converts between numbers and the text that commands and replies use, following the rules of Redis and Valkey.</summary>
internal static class NumberText
{
    /// <summary>The maximum length of a formatted number.</summary>
    public const int MaxLength = 32;

    /// <summary>Integral values up to this size are written without an exponent.</summary>
    private const double MaxPlainInteger = long.MaxValue / 2;

    public static ReadOnlySpan<byte> Format(long number, Span<byte> destination)
    {
        Utf8Formatter.TryFormat(number, destination, out int length);
        return destination[..length];
    }

    /// <summary>Formats the shortest text that parses back to the same number.</summary>
    public static ReadOnlySpan<byte> Format(double number, Span<byte> destination)
    {
        if (!double.IsFinite(number))
            return double.IsNaN(number) ? "nan"u8 : number > 0 ? "inf"u8 : "-inf"u8;
        if (number == 0)
            return double.IsNegative(number) ? "-0"u8 : "0"u8;
        if (double.IsInteger(number) && Math.Abs(number) <= MaxPlainInteger)
            return Format((long)number, destination);
        number.TryFormat(destination, out int length, "r", CultureInfo.InvariantCulture);
        destination[..length].Replace((byte)'E', (byte)'e');
        return destination[..length];
    }

    /// <summary>Parses a canonical decimal integer, which has no plus sign, leading zeros or spaces.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, out long number)
    {
        number = 0;
        ReadOnlySpan<byte> digits = text.StartsWith((byte)'-') ? text[1..] : text;
        if (digits.IsEmpty || digits[0] is < (byte)'1' or > (byte)'9')
            return text.SequenceEqual("0"u8);
        return TryParseLeniently(text, out number);
    }

    /// <summary>Parses a decimal integer that may have a plus sign or leading zeros.</summary>
    public static bool TryParseLeniently(ReadOnlySpan<byte> text, out long number) =>
        Utf8Parser.TryParse(text, out number, out int read) && read == text.Length;

    /// <summary>Parses a decimal number or an infinity. Rejects NaN, spaces, and finite text that overflows.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, out double number)
    {
        ReadOnlySpan<byte> unsigned = text is [(byte)'-' or (byte)'+', .. var rest] ? rest : text;
        if (Ascii.EqualsIgnoreCase(unsigned, "inf"u8) || Ascii.EqualsIgnoreCase(unsigned, "infinity"u8))
        {
            number = text[0] == '-' ? double.NegativeInfinity : double.PositiveInfinity;
            return true;
        }

        return Utf8Parser.TryParse(text, out number, out int read) && read == text.Length && double.IsFinite(number);
    }
}
