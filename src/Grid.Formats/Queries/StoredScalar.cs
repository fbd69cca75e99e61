using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Formats.Queries;

/// <summary>The ways in which an entry's value depended on the rules of a <see cref="QueryField"/>, and not only on its JSON.</summary>
/// <remarks>An index counts these, so that it can serve a query with other rules while no entry is affected by the difference.</remarks>
[Flags]
internal enum ReadingRules
{
    None = 0,

    /// <summary>A step of the path was missing.</summary>
    Default = 1,

    /// <summary>A time had an offset, or an instant had none.</summary>
    Zone = 2,

    /// <summary>A name matched only when its case was ignored.</summary>
    Case = 4,

    /// <summary>A number has more digits than a <see cref="double"/>.</summary>
    DoubleRounding = 8,

    /// <summary>A number has more digits than a <see cref="float"/>.</summary>
    SingleRounding = 16,

    /// <summary>A number was not stored as digits, so it can be the name of an enum's value.</summary>
    EnumNames = 32,
}

/// <summary>Converts stored text to values, as .NET's deserializers do. A value of the wrong type is null.</summary>
internal static class StoredScalar
{
    /// <summary>Returns the value of a field if a step is missing, or null if it is not known.</summary>
    public static QueryValue? DefaultOf(QueryField field, PathStep step)
    {
        ReadingRules rules = default;
        return step.Missing switch
        {
            MissingValue.Null => default(QueryValue),
            MissingValue.Zero => QueryValue.ZeroOf(field.Type),
            MissingValue.Json => Read(field, QueryValue.Of(step.DefaultJson).As(ValueKind.Json), new Scratch(), ref rules),
            _ => null,
        };
    }

    /// <summary>Returns whether a whole value or hash field is JSON. Strings, GUIDs and integers are stored as plain text.</summary>
    public static bool IsJson(ReadOnlySpan<byte> stored, FieldType type) => type switch
    {
        FieldType.Text => false,
        _ when stored is [(byte)'\n' or (byte)'{' or (byte)'[', ..] or [(byte)'"', .., (byte)'"'] => true,
        _ => stored.SequenceEqual("true"u8) || stored.SequenceEqual("false"u8)
            || (NumberText.TryParse(stored, out double number) && double.IsFinite(number)),
    };

    /// <summary>Appends plain text as a JSON string.</summary>
    public static void WriteQuoted(PooledBuffer destination, ReadOnlySpan<byte> text)
    {
        destination.WriteByte((byte)'"');
        destination.Write(JsonEncodedText.Encode(Encoding.UTF8.GetString(text)).EncodedUtf8Bytes);
        destination.WriteByte((byte)'"');
    }

    /// <summary>Converts JSON or plain text to a field's type, and adds the rules that mattered to <paramref name="rules"/>.</summary>
    public static QueryValue Read(QueryField field, in QueryValue stored, Scratch scratch, ref ReadingRules rules)
    {
        QueryValue text = stored;
        if (stored.Kind == ValueKind.Json)
        {
            ReadOnlySpan<byte> json = stored.Bytes;
            if (json.IsEmpty || json[0] == 'n' || (json[0] is (byte)'{' or (byte)'[' && field.Type != FieldType.Json))
                return default;
            if (json is [(byte)'"', .. var content, _] && field.Type != FieldType.Json)
                text = content.Contains((byte)'\\') ? scratch.AddUnescaped(content) : stored.Slice(1, content.Length);
        }

        return field.Type switch
        {
            FieldType.Json => stored,
            FieldType.Text => text.As(ValueKind.Text),
            _ => Parse(field, text.Bytes, ref rules),
        };
    }

    /// <summary>Converts text to a field's type, which is neither text nor JSON.</summary>
    public static QueryValue Parse(QueryField field, ReadOnlySpan<byte> text, ref ReadingRules rules)
    {
        int read;
        return field.Type switch
        {
            FieldType.Number => ParseNumber(field, text, ref rules),
            FieldType.Double => ParseDouble(text),
            FieldType.Single when Utf8Parser.TryParse(text, out float number, out read) && read == text.Length => QueryValue.Of(number),
            FieldType.Boolean when Utf8Parser.TryParse(text, out bool isTrue, out read) && read == text.Length => QueryValue.Of(isTrue),
            FieldType.Time or FieldType.Instant => ParseTime(field, text, ref rules),
            FieldType.Duration => ParseDuration(text),
            FieldType.Guid when Utf8Parser.TryParse(text, out Guid guid, out read) && read == text.Length => QueryValue.Of(guid),
            _ => default,
        };
    }

    private static QueryValue ParseDouble(ReadOnlySpan<byte> text) =>
        Utf8Parser.TryParse(text, out double number, out int read) && read == text.Length ? QueryValue.Of(number) : default;

    private static QueryValue ParseNumber(QueryField field, ReadOnlySpan<byte> text, ref ReadingRules rules)
    {
        if (Utf8Parser.TryParse(text, out long integer, out int read) && read == text.Length)
            return QueryValue.Of(integer);
        if (Utf8Parser.TryParse(text, out decimal exact, out read) && read == text.Length && !text.ContainsAny((byte)'e', (byte)'E'))
            return QueryValue.Of(exact);
        if (text is [(byte)'-' or (>= (byte)'0' and <= (byte)'9'), ..] && ParseDouble(text) is { IsNull: false } number)
            return Math.Abs(number.Double) is > 1e-12 and < 1e28 && read == text.Length ? QueryValue.Of(exact) : number;
        rules |= ReadingRules.EnumNames;
        return field.EnumNames.Count > 0 ? ParseEnum(field.EnumNames, text) : text is [(byte)'N' or (byte)'I', ..]
            ? ParseDouble(text)
            : default;
    }

    /// <summary>
    /// Returns the number of an enum's name, or of a list of flags. An exact match of a name wins over one that ignores case.
    /// </summary>
    private static QueryValue ParseEnum(IReadOnlyList<KeyValuePair<string, long>> names, ReadOnlySpan<byte> text)
    {
        Span<char> chars = text.Length <= 256 ? stackalloc char[256] : new char[text.Length];
        ReadOnlySpan<char> list = chars[..Encoding.UTF8.GetChars(text, chars)];
        long number = 0;
        foreach (Range part in list.Split(','))
        {
            ReadOnlySpan<char> name = list[part].Trim();
            if ((Find(name, StringComparison.Ordinal) ?? Find(name, StringComparison.OrdinalIgnoreCase)) is not { } flag)
                return default;
            number |= flag;
        }

        return QueryValue.Of(number);

        long? Find(ReadOnlySpan<char> name, StringComparison comparison)
        {
            for (int i = 0; i < names.Count; i++)
            {
                if (name.Equals(names[i].Key, comparison))
                    return names[i].Value;
            }

            return null;
        }
    }

    private static QueryValue ParseDuration(ReadOnlySpan<byte> text) =>
        Utf8Parser.TryParse(text, out TimeSpan duration, out int read, 'c') && read == text.Length
            ? QueryValue.Duration(duration.Ticks)
            : default;

    private static QueryValue ParseTime(QueryField field, ReadOnlySpan<byte> text, ref ReadingRules rules)
    {
        if (text is not [_, _, _, _, (byte)'-', _, _, (byte)'-', _, _, ..])
            return default;
        int sign = text[10..].LastIndexOfAny((byte)'+', (byte)'-'), end = sign >= 0 ? 10 + sign : text.Length - (text[^1] == 'Z' ? 1 : 0);
        if (!TryParseClock(text[..end], out long ticks) || !TryParseOffset(sign >= 0 ? text[end..] : "+00"u8, out int offset))
            return default;
        if (field.Type == FieldType.Instant && end == text.Length)
            (offset, rules) = (field.Zone?.OffsetAtClock(ticks) ?? 0, rules | ReadingRules.Zone);
        long utc = ticks - (offset * TimeSpan.TicksPerMinute);
        if (field.Type == FieldType.Instant)
            return QueryValue.Instant(utc, offset);
        if (sign < 0)
            return QueryValue.Time(ticks, end == text.Length ? DateTimeKind.Unspecified : DateTimeKind.Utc);
        rules |= ReadingRules.Zone;
        offset = field.Zone?.OffsetAt(utc) ?? offset;
        return QueryValue.LocalTime(Math.Clamp(utc + (offset * TimeSpan.TicksPerMinute), 0, DateTime.MaxValue.Ticks), offset);
    }

    private static bool TryParseOffset(ReadOnlySpan<byte> text, out int minutes)
    {
        int hours = 0;
        minutes = 0;
        bool isValid = text.Length is 3 or 5 or 6 && TryParseDigits(text[1..3], out hours)
            && (text.Length == 3 || TryParseDigits(text[^2..], out minutes));
        minutes = ((hours * 60) + minutes) * (text[0] == '-' ? -1 : 1);
        return isValid && Math.Abs(minutes) <= 14 * 60;

        static bool TryParseDigits(ReadOnlySpan<byte> digits, out int number) =>
            int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out number);
    }

    private static bool TryParseClock(ReadOnlySpan<byte> text, out long ticks)
    {
        // Serializers write a prefix of the round-trip format, which has a fast parser. The Z keeps the silo's own time zone out of it.
        const int ClockLength = 27;
        Span<byte> padded = stackalloc byte[ClockLength + 1];
        "0000-00-00T00:00:00.0000000Z"u8.CopyTo(padded);
        int length = Math.Min(text.Length, ClockLength);
        text[..length].CopyTo(padded);
        padded[10] = padded[10] == ' ' ? (byte)'T' : padded[10];
        bool isValid = Utf8Parser.TryParse(padded, out DateTime time, out _, 'O');
        ticks = time.Ticks;
        return isValid && !text[length..].ContainsAnyExceptInRange((byte)'0', (byte)'9');
    }
}
