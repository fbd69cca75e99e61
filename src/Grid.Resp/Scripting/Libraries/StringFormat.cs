using System.Globalization;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>Implements <c>string.format</c>.</summary>
internal static class StringFormat
{
    private const int MaxFlags = 5;
    private const int DefaultPrecision = 6;

    public static int Format(LuaArguments a)
    {
        ReadOnlySpan<char> rest = a.String(0);
        TextBuilder result = new();
        int argument = 0;
        while (rest.IndexOf('%') is >= 0 and int mark)
        {
            result.Append(rest[..mark]);
            rest = rest[(mark + 1)..];
            if (rest is ['%', ..])
            {
                result.Append('%');
                rest = rest[1..];
                continue;
            }

            Specifier specifier = Parse(ref rest);
            Pad(result, Convert(a, ++argument, specifier), specifier);
        }

        return a.Return(result.Append(rest).ToString());
    }

    private static Specifier Parse(ref ReadOnlySpan<char> rest)
    {
        int flagCount = rest.Length - rest.TrimStart("-+ #0").Length;
        string flags = flagCount <= MaxFlags ? rest[..flagCount].ToString() : throw ScriptError.At("invalid format (repeated flags)");
        rest = rest[flagCount..];
        int width = ParseNumber(ref rest);
        int? precision = null;
        if (rest is ['.', ..])
        {
            rest = rest[1..];
            precision = ParseNumber(ref rest);
        }

        char conversion = rest.IsEmpty ? throw ScriptError.At("invalid option '%' to 'format'") : rest[0];
        rest = rest[1..];
        return new Specifier(flags, width, precision, conversion);
    }

    private static int ParseNumber(ref ReadOnlySpan<char> rest)
    {
        int digits = rest.Length - rest.TrimStart("0123456789").Length;
        if (digits > 2)
            throw ScriptError.At("invalid format (width or precision too long)");
        int number = digits == 0 ? 0 : int.Parse(rest[..digits], CultureInfo.InvariantCulture);
        rest = rest[digits..];
        return number;
    }

    /// <summary>Returns the sign or prefix, which precedes any padding with zeros, and the remaining text.</summary>
    private static (string Prefix, string Body) Convert(LuaArguments a, int index, Specifier specifier)
    {
        int precision = specifier.Precision ?? DefaultPrecision;
        (string prefix, string body) = specifier.Conversion switch
        {
            'c' => ("", ((char)(byte)a.Integer(index)).ToString()),
            's' => ("", a.String(index) is var text && text.Length > specifier.Precision ? text[..precision] : text),
            'q' => ("", Quote(a.String(index))),
            'd' or 'i' => Signed(((long)a.Number(index)).ToString(CultureInfo.InvariantCulture), specifier),
            'u' => ("", Unsigned(a, index).ToString(CultureInfo.InvariantCulture)),
            'o' => (specifier.Has('#') && Unsigned(a, index) != 0 ? "0" : "", System.Convert.ToString((long)Unsigned(a, index), 8)),
            'x' or 'X' => (specifier.Has('#') && Unsigned(a, index) != 0 ? "0x" : "", Unsigned(a, index).ToString("x", CultureInfo.InvariantCulture)),
            'e' or 'E' => Signed(FloatFormat.Scientific(a.Number(index), precision), specifier),
            'f' => Signed(FloatFormat.Fixed(a.Number(index), precision), specifier),
            'g' or 'G' => Signed(FloatFormat.General(a.Number(index), precision, keepsZeros: specifier.Has('#')), specifier),
            _ => throw ScriptError.At($"invalid option '%{specifier.Conversion}' to 'format'"),
        };
        if (specifier.IsInteger)
            body = specifier.Precision == 0 && body == "0" ? "" : body.PadLeft(specifier.Precision ?? 0, '0');
        else if (specifier.Has('#') && specifier.IsFloat && char.IsAsciiDigit(body[0]) && !body.Contains('.', StringComparison.Ordinal))
            body = body.Insert(body.IndexOf('e', StringComparison.Ordinal) is >= 0 and int exponent ? exponent : body.Length, ".");
        return char.IsAsciiLetterUpper(specifier.Conversion) ? (prefix.ToUpperInvariant(), body.ToUpperInvariant()) : (prefix, body);
    }

    private static ulong Unsigned(LuaArguments a, int index) => a.Number(index) is var number && number < 0 ? (ulong)(long)number : (ulong)number;

    private static (string Prefix, string Body) Signed(string number, Specifier specifier) =>
        number[0] == '-' ? ("-", number[1..]) : (specifier.Has('+') ? "+" : specifier.Has(' ') ? " " : "", number);

    private static void Pad(TextBuilder result, (string Prefix, string Body) text, Specifier specifier)
    {
        int padding = Math.Max(specifier.Width - text.Prefix.Length - text.Body.Length, 0);
        if (specifier.Has('-'))
            result.Append(text.Prefix).Append(text.Body).Append(' ', padding);
        else if (specifier.Has('0') && specifier.Conversion is not ('s' or 'c' or 'q') && !(specifier.IsInteger && specifier.Precision is not null))
            result.Append(text.Prefix).Append('0', padding).Append(text.Body);
        else
            result.Append(' ', padding).Append(text.Prefix).Append(text.Body);
    }

    private static string Quote(string text)
    {
        TextBuilder quoted = new TextBuilder().Append('"');
        foreach (char c in text)
        {
            _ = c switch
            {
                '"' or '\\' or '\n' => quoted.Append('\\').Append(c),
                '\r' => quoted.Append("\\r"),
                '\0' => quoted.Append("\\000"),
                _ => quoted.Append(c),
            };
        }

        return quoted.Append('"').ToString();
    }

    private readonly record struct Specifier(string Flags, int Width, int? Precision, char Conversion)
    {
        public bool IsInteger => Conversion is 'd' or 'i' or 'u' or 'o' or 'x' or 'X';

        public bool IsFloat => Conversion is 'e' or 'E' or 'f' or 'g' or 'G';

        public bool Has(char flag) => Flags.Contains(flag, StringComparison.Ordinal);
    }
}
