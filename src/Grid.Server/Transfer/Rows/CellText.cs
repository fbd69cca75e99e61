using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Grid.Server.Transfer.Rows;

/// <summary>What the text of a cell looks like.</summary>
internal enum CellKind
{
    Text,

    /// <summary>Digits that a number would change: with a leading zero or plus sign, or too many.</summary>
    Code,
    Number,

    /// <summary>A number with a unit, or with separators whose meaning the user has not stated.</summary>
    FormattedNumber,
    Boolean,

    /// <summary>A JSON object or array.</summary>
    Json,

    /// <summary>A date in another notation than ISO 8601.</summary>
    LocalDate,

    /// <summary>A date and a time as SQL writes them.</summary>
    Timestamp,
}

/// <summary>Interprets the cells of a CSV file, and protects exported text from spreadsheets.</summary>
internal static partial class CellText
{
    private const string Month = "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)(uary|ruary|ch|il|e|y|ust|t|tember|ober|ember)?";
    private const string Exponent = "([eE][-+]?[0-9]+)?";
    private const RegexOptions Options = RegexOptions.ExplicitCapture | RegexOptions.CultureInvariant;

    public static CellKind KindOf(string cell, DecimalMark? mark)
    {
        cell = cell.Trim();
        if (Code().IsMatch(cell) || (cell.Length > 18 && Digits().IsMatch(cell) && !long.TryParse(cell, CultureInfo.InvariantCulture, out _)))
            return CellKind.Code;
        if (ToNumber(cell, mark) is not null)
            return CellKind.Number;
        if (cell.Equals("true", StringComparison.OrdinalIgnoreCase) || cell.Equals("false", StringComparison.OrdinalIgnoreCase))
            return CellKind.Boolean;
        if (cell is ['{' or '[', ..] && IsJson(cell))
            return CellKind.Json;
        if (LocalDate().IsMatch(cell))
            return ToTimestamp(cell) is null ? CellKind.LocalDate : CellKind.Timestamp;
        return FormattedNumber().IsMatch(cell) ? CellKind.FormattedNumber : CellKind.Text;
    }

    /// <summary>Returns the JSON number with exactly the same value, or null. Thousands separators need a known decimal mark.</summary>
    public static string? ToNumber(string cell, DecimalMark? mark)
    {
        cell = cell.Trim().Replace('\u2212', '-');
        if (mark == DecimalMark.Comma)
            cell = string.Concat(cell.Select(static character => character switch { ',' => '.', '.' => ',', _ => character }));
        if (IsJsonNumber(cell))
            return Simplify(cell);
        if (mark is not null && GroupedNumber().IsMatch(cell))
            return string.Concat(cell.Where(static character => char.IsAsciiDigit(character) || character is '-' or '.'));
        if (!PaddedNumber().IsMatch(cell))
            return null;
        string digits = cell.TrimStart('+', '-').TrimStart('0');
        return $"{(cell[0] == '-' ? "-" : "")}{(digits is [>= '1' and <= '9', ..] ? "" : "0")}{digits}";
    }

    /// <summary>Returns the JSON string in ISO 8601 for a timestamp as SQL writes it, or null. No time zone is added.</summary>
    public static string? ToTimestamp(string cell)
    {
        if (SqlTimestamp().Match(cell.Trim()) is not { Success: true, Groups: var parts })
            return null;
        string zone = parts["zone"].Value switch
        {
            "UTC" => "Z",
            { Length: 3 } hours => $"{hours}:00",
            { Length: 5 } compact => compact.Insert(3, ":"),
            var other => other,
        };
        string text = $"{parts["date"]}T{parts["time"]}{parts["fraction"].Value.TrimEnd('0').TrimEnd('.')}{zone}";
        return DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out _) ? $"\"{text}\"" : null;
    }

    public static bool IsJsonNumber(string cell) => JsonNumber().IsMatch(cell);

    public static bool IsInteger(string cell) => Digits().IsMatch(cell);

    /// <summary>Returns whether a number such as 1.234 is a thousand times as large where the comma is the decimal mark.</summary>
    public static bool MayHaveThousandsPoint(string cell) => ThousandsPoint().IsMatch(cell);

    public static bool IsJson(string cell)
    {
        try
        {
            JsonDocument.Parse(cell).Dispose();
            return true;
        }
        catch (JsonException)
        {
            return false;
        }
    }

    /// <summary>Prefixes an apostrophe to text that a spreadsheet or an import would take for a formula or for another type.</summary>
    public static string Protect(string text)
    {
        bool isSafe = text.Length > 0
            && (char.IsLetterOrDigit(text[0]) || text[0] == '_')
            && !(text.Any(char.IsDigit) && !OrdinaryWord().IsMatch(text))
            && KindOf(text, mark: null) == CellKind.Text;
        return isSafe ? text : $"'{text}";
    }

    /// <summary>Reverses <see cref="Protect"/>.</summary>
    public static string Unprotect(string cell) => cell.StartsWith('\'') ? cell[1..] : cell;

    /// <summary>An integer property cannot read 12.0 or 1.2E+01, which data frames and spreadsheets write.</summary>
    private static string Simplify(string number) => ShortExponent().IsMatch(number)
        ? decimal.Parse(number, NumberStyles.Float, CultureInfo.InvariantCulture).ToString("0.###############", CultureInfo.InvariantCulture)
        : number.EndsWith(".0", StringComparison.Ordinal) ? number[..^2] : number;

    [GeneratedRegex(@"^-?[0-9](\.[0-9]{1,15})?[eE]\+?[01]?[0-9]\z", Options)]
    private static partial Regex ShortExponent();

    [GeneratedRegex(@"^-?[0-9]+\z", Options)]
    private static partial Regex Digits();

    [GeneratedRegex(@"^([0+][0-9]+|0[0-9]+\.[0-9]+|[0-9]+[eE][0-9]+)\z", Options)]
    private static partial Regex Code();

    [GeneratedRegex($@"^-?(0|[1-9][0-9]*)(\.[0-9]+)?{Exponent}\z", Options)]
    private static partial Regex JsonNumber();

    [GeneratedRegex($@"^[-+]?([0-9]+|[0-9]*\.[0-9]+){Exponent}\z", Options)]
    private static partial Regex PaddedNumber();

    [GeneratedRegex(@"^-?[1-9][0-9]{0,2}([,'\u2019\p{Zs}][0-9]{3})+(\.[0-9]+)?\z", Options)]
    private static partial Regex GroupedNumber();

    [GeneratedRegex(@"^-?[1-9][0-9]{0,2}\.[0-9]{3}\z", Options)]
    private static partial Regex ThousandsPoint();

    [GeneratedRegex(@"^[-+(\u2212]?(\p{Sc}\s?)?(\d{1,3}([.,'\u2019\s]\d{3})+|\d+)([.,]\d+)?" + Exponent + @"(\s?[\p{Sc}%])?[-)]?\z", Options)]
    private static partial Regex FormattedNumber();

    [GeneratedRegex(
        @"^((\d\d?[-./]\d\d?[-./]\d{4}|\d\d?/\d\d?/\d\d|\d\d\.\d\d\.\d\d|\d{4}[./]\d\d?[./]\d\d?|\d\d?[- ]" + Month + @"[- ]\d{2,4}|" +
        Month + @" \d\d?, \d{4})(,? \d\d?:\d\d.{0,20})?|\d{4}-\d\d-\d\d \d\d?:\d\d.{0,20})\z",
        Options | RegexOptions.IgnoreCase)]
    private static partial Regex LocalDate();

    [GeneratedRegex(
        @"^(?<date>\d{4}-\d\d-\d\d) (?<time>\d\d:\d\d:\d\d)(?<fraction>\.\d{1,9})? ?(?<zone>Z|UTC|[-+]\d\d(:?\d\d)?)?\z", Options)]
    private static partial Regex SqlTimestamp();

    /// <summary>Finds a word that cannot be part of a number, a date or a time.</summary>
    [GeneratedRegex(@"(?<!\p{L})(?!(" + Month + @"|[ap]m?|[et])(?!\p{L}))\p{L}", Options | RegexOptions.IgnoreCase)]
    private static partial Regex OrdinaryWord();
}
