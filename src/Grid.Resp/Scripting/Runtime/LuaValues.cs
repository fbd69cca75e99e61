using System.Globalization;
using System.Text;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Conversions by the rules of Lua 5.1.</summary>
internal static class LuaValues
{
    public const string Whitespace = " \t\n\v\f\r";

    /// <summary>A double holds every integer with this many digits.</summary>
    private const int MaxExactDigits = 15;

    /// <summary>Copies values from first to last. For the few of a call, a loop is faster than the runtime's copy of references.</summary>
    public static void Copy(ReadOnlySpan<LuaValue> values, Span<LuaValue> destination)
    {
        for (int i = 0; i < values.Length; i++)
            destination[i] = values[i];
    }

    /// <summary>Returns a string, or a number as text, and otherwise null.</summary>
    public static string? TryText(LuaValue value) => value.IsNumber ? FloatFormat.General(value.Number, precision: 14) : value.AsString;

    /// <summary>Returns a number, or the number in a string, and otherwise null.</summary>
    public static double? TryNumber(LuaValue value) => value.IsNumber ? value.Number : value.AsString is { } text ? TryParse(text) : null;

    /// <summary>Parses a number as <c>strtod</c> does.</summary>
    public static double? TryParse(ReadOnlySpan<char> text)
    {
        if (text.Length <= MaxExactDigits && long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long integer))
            return integer;
        ScriptBudget.SpendOnText(text.Length);
        text = (text.IndexOf('\0') is >= 0 and int end ? text[..end] : text).Trim(Whitespace);
        ReadOnlySpan<char> digits = text is ['-' or '+', .. var rest] ? rest : text;
        double sign = text is ['-', ..] ? -1 : 1;
        if (digits is ['0', 'x' or 'X', .. var hex])
            return sign * TryParseHexadecimal(hex);
        if (digits.Equals("inf", StringComparison.OrdinalIgnoreCase))
            return sign * double.PositiveInfinity;
        const NumberStyles Style = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;
        return double.TryParse(text, Style, CultureInfo.InvariantCulture, out double number) ? number : null;
    }

    /// <summary>Parses an unsigned integer in a base from 2 to 36.</summary>
    public static double? TryParse(ReadOnlySpan<char> digits, int radix)
    {
        (UInt128 leading, double scale) = (0, 1);
        foreach (char c in digits)
        {
            int digit = char.IsAsciiDigit(c) ? c - '0' : char.IsAsciiLetter(c) ? (c | 0x20) - 'a' + 10 : radix;
            if (digit >= radix)
                return null;

            // Rounding only once needs the digits beyond those of a double, and whether any further one is set.
            if (leading >> 120 == 0)
                leading = (leading * (uint)radix) + (uint)digit;
            else
                (leading, scale) = (leading | (digit == 0 ? 0u : 1u), scale * radix);
        }

        return digits.IsEmpty ? null : (double)leading * scale;
    }

    public static string TypeOf(LuaValue value) => value.Type switch
    {
        LuaType.Nil => "nil",
        LuaType.Boolean => "boolean",
        LuaType.Number => "number",
        LuaType.String => "string",
        LuaType.Table => "table",
        LuaType.Function => "function",
        LuaType.Thread => "thread",
        _ => "userdata",
    };

    /// <summary>Creates a string, within the script's limits.</summary>
    public static string FromBytes(ReadOnlySpan<byte> bytes, ScriptBudget? budget = null)
    {
        (budget ?? Sandbox.Current.Budget).Reserve(bytes.Length);
        return Encoding.Latin1.GetString(bytes);
    }

    /// <summary>Returns the bytes of a string, within the script's limits.</summary>
    public static byte[] ToBytes(string text)
    {
        Sandbox.Current.Budget.Reserve(text.Length / sizeof(char));
        return Encoding.Latin1.GetBytes(text);
    }

    /// <summary>Decodes a short Lua string as UTF-8.</summary>
    public static string ToUnicode(ReadOnlySpan<char> text) => Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(text.ToArray()));

    /// <summary>Parses digits with an optional fraction and binary exponent, such as <c>1.8p3</c>.</summary>
    private static double? TryParseHexadecimal(ReadOnlySpan<char> text)
    {
        int exponent = 0;
        if (text.IndexOfAny('p', 'P') is >= 0 and int mark)
        {
            if (!short.TryParse(text[(mark + 1)..], NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out short power))
                return null;
            exponent = power;
            text = text[..mark];
        }

        if (text.IndexOf('.') is >= 0 and int point)
        {
            exponent -= 4 * (text.Length - point - 1);
            text = string.Concat(text[..point], text[(point + 1)..]);
        }

        return TryParse(text, radix: 16) is { } digits ? Math.ScaleB(digits, exponent) : null;
    }
}
