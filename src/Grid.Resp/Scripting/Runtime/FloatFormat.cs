using System.Globalization;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Formats numbers as <c>printf</c> does.</summary>
internal static class FloatFormat
{
    /// <summary>Enough further digits to tell an exact half from a number that is close to it.</summary>
    private const int GuardDigits = 30;

    /// <summary>A decimal number with this many digits is unchanged by the conversion to a double and back.</summary>
    private const int MaxExactDigits = 15;

    /// <summary><c>%f</c></summary>
    public static string Fixed(double number, int precision) => double.IsFinite(number) ? Round(number, 'F', precision).Digits : NotFinite(number);

    /// <summary><c>%e</c></summary>
    public static string Scientific(double number, int precision)
    {
        if (!double.IsFinite(number))
            return NotFinite(number);
        (string digits, int exponent) = Round(number, 'E', precision);
        return WithExponent(digits, exponent);
    }

    /// <summary><c>%g</c></summary>
    public static string General(double number, int precision, bool keepsZeros = false)
    {
        precision = Math.Max(precision, 1);
        if (!double.IsFinite(number))
            return NotFinite(number);
        if (!keepsZeros && precision >= 14 && double.IsInteger(number) && Math.Abs(number) is >= 1 and < 1e14)
            return ((long)number).ToString(CultureInfo.InvariantCulture);
        if (!keepsZeros && precision <= MaxExactDigits && TryShortest(number, precision) is { } shortest)
            return shortest;
        (string digits, int exponent) = Round(number, 'E', precision - 1);
        return exponent < -4 || exponent >= precision ? WithExponent(Trim(digits), exponent) : Trim(Fixed(number, precision - 1 - exponent));

        string Trim(string digits) => !keepsZeros && digits.Contains('.', StringComparison.Ordinal) ? digits.TrimEnd('0').TrimEnd('.') : digits;
    }

    /// <summary>Returns the shortest text that identifies a number, if <c>%g</c> would neither round it nor use an exponent.</summary>
    private static string? TryShortest(double number, int precision)
    {
        string text = number.ToString(CultureInfo.InvariantCulture);
        bool isPlain = (number == 0 || Math.Abs(number) >= 1e-4) && !text.Contains('E', StringComparison.Ordinal);
        return isPlain && text.Length <= precision ? text : null;
    }

    private static string NotFinite(double number) => double.IsNaN(number) ? "nan" : number > 0 ? "inf" : "-inf";

    private static string WithExponent(string digits, int exponent) => string.Create(CultureInfo.InvariantCulture, $"{digits}e{exponent:+00;-00}");

    /// <summary>Rounds an exact half to the even digit, which .NET does not always do.</summary>
    private static (string Digits, int Exponent) Round(double number, char format, int precision)
    {
        (string longer, int exponent) = Format(number, format, precision + GuardDigits);
        ReadOnlySpan<char> kept = longer.AsSpan(0, longer.Length - GuardDigits).TrimEnd('.');
        bool isHalf = longer[^GuardDigits] == '5' && !longer.AsSpan(longer.Length - GuardDigits + 1).ContainsAnyExcept('0');
        return isHalf && kept[^1] % 2 == 0 ? (kept.ToString(), exponent) : Format(number, format, precision);
    }

    private static (string Digits, int Exponent) Format(double number, char format, int precision)
    {
        string text = number.ToString(string.Create(CultureInfo.InvariantCulture, $"{format}{precision}"), CultureInfo.InvariantCulture);
        int mark = text.IndexOf('E', StringComparison.Ordinal);
        return mark < 0 ? (text, 0) : (text[..mark], int.Parse(text.AsSpan(mark + 1), CultureInfo.InvariantCulture));
    }
}
