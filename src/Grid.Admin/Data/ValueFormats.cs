using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Text.Unicode;

namespace Grid.Admin.Data;

/// <summary>The encodings of the client's serializers that the page can recognize.</summary>
internal enum ValueFormat
{
    Text,

    /// <summary>A 64-bit integer as decimal text, the format of counters.</summary>
    Integer,
    Guid,
    Json,

    /// <summary>A <see cref="decimal"/> in the format of the Orleans serializer.</summary>
    Decimal,

    /// <summary>Any other bytes. They are shown and entered in hexadecimal.</summary>
    Binary,
}

/// <summary>Recognizes the format of stored values, and encodes the text of the page in a format.</summary>
internal static partial class ValueFormats
{
    private const int MaxScalarBytes = 36;

    public static ValueFormat Detect(ReadOnlySpan<byte> bytes)
    {
        if (StoredText.TryDecimal(bytes) is not null)
            return ValueFormat.Decimal;
        if (!Utf8.IsValid(bytes) || bytes.ContainsAnyInRange((byte)0, (byte)8) || bytes.ContainsAnyInRange((byte)14, (byte)31))
            return ValueFormat.Binary;

        // The client writes a line feed before any JSON value other than an object or array.
        if (bytes is [(byte)'{' or (byte)'[' or (byte)'\n', ..])
            return IsJson(bytes) ? ValueFormat.Json : ValueFormat.Text;
        string text = bytes.Length <= MaxScalarBytes ? Encoding.UTF8.GetString(bytes) : "";
        return text == TryInteger(text) ? ValueFormat.Integer : text == TryGuid(text) ? ValueFormat.Guid : ValueFormat.Text;
    }

    /// <summary>Encodes a value as the client's serializer would.</summary>
    /// <exception cref="FormatException">The text is not a value of the format.</exception>
    public static byte[] Encode(string text, ValueFormat format) => format switch
    {
        ValueFormat.Text => Encoding.UTF8.GetBytes(text),
        ValueFormat.Integer => Encoding.UTF8.GetBytes(TryInteger(text.Trim()) ?? throw Expected("a 64-bit integer, such as 42")),
        ValueFormat.Guid => Encoding.UTF8.GetBytes(TryGuid(text.Trim()) ?? throw Expected("a GUID of 36 characters")),
        ValueFormat.Json => EncodeJson(text),
        ValueFormat.Decimal => EncodeDecimal(text.Trim()),
        ValueFormat.Binary => Hexadecimal().Match(text.Trim()) is { Success: true } match
            ? Convert.FromHexString(match.Groups[1].ValueSpan)
            : throw Expected("an even number of hexadecimal digits"),
        _ => throw new FormatException($"{format} is not a format"),
    };

    /// <summary>Encodes the replacement of a stored value. A decimal stays one by default, and JSON keeps its kind of value.</summary>
    /// <exception cref="FormatException">The text is not a value of the format.</exception>
    public static byte[] Replace(ReadOnlySpan<byte> stored, string text, ValueFormat? format)
    {
        ValueFormat current = Detect(stored);
        byte[] value = Encode(text, format ?? (current == ValueFormat.Decimal ? current : ValueFormat.Text));
        return format == ValueFormat.Json && current == ValueFormat.Json && KindOf(stored) is { } kind && KindOf(value) != kind
            ? throw Expected($"a JSON {kind}, like the stored value")
            : value;
    }

    private static FormatException Expected(string expected) => new($"the value must be {expected}");

    private static string? TryInteger(string text) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number)
            ? number.ToString(CultureInfo.InvariantCulture)
            : null;

    private static string? TryGuid(string text) => Guid.TryParseExact(text, "D", out Guid guid) ? guid.ToString() : null;

    /// <summary>Rejects a number that parsing would round.</summary>
    private static byte[] EncodeDecimal(string text) =>
        decimal.TryParse(text, NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out decimal number)
        && number.Scale == (text.Split('.') is [_, var fraction] ? fraction.Length : 0)
            ? StoredText.Encode(number)
            : throw Expected("a decimal number of at most 28 digits, such as 84.93");

    /// <summary>Removes the white space between tokens. The tokens stay as they are, so no number is rounded.</summary>
    private static byte[] EncodeJson(string text)
    {
        try
        {
            JsonDocument.Parse(text).Dispose();
        }
        catch (JsonException invalid)
        {
            throw new FormatException(
                $"the value is not valid JSON at line {invalid.LineNumber + 1}, column {invalid.BytePositionInLine + 1}", invalid);
        }

        string compact = StringOrSpace().Replace(text, "$1");
        return Encoding.UTF8.GetBytes(compact[0] is '{' or '[' ? compact : "\n" + compact);
    }

    private static bool IsJson(ReadOnlySpan<byte> bytes)
    {
        try
        {
            Utf8JsonReader reader = new(bytes);
            return reader.Read() && reader.TrySkip() && !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    /// <summary>Returns the kind of a valid JSON value, or null for <c>null</c>, which any kind can replace.</summary>
    private static string? KindOf(ReadOnlySpan<byte> json) => (char)json.TrimStart(" \t\r\n"u8)[0] switch
    {
        '{' => "object",
        '[' => "array",
        '"' => "string",
        't' or 'f' => "Boolean",
        'n' => null,
        _ => "number",
    };

    [GeneratedRegex("""("(?>[^"\\]+|\\.)*")|\s+""")]
    private static partial Regex StringOrSpace();

    [GeneratedRegex("^(?:0x)?((?:[0-9a-fA-F]{2})*)$")]
    private static partial Regex Hexadecimal();
}
