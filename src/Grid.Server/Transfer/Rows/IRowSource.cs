using System.Globalization;
using System.Text;

namespace Grid.Server.Transfer.Rows;

/// <summary>A row of a file, as an entry.</summary>
/// <param name="Line">The line on which the row begins, from 1.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The value, which is valid until the next row is read.</param>
/// <param name="Expiry">The expiry, or null for none.</param>
internal readonly record struct Row(long Line, string Key, ReadOnlyMemory<byte> Value, DateTimeOffset? Expiry = null);

/// <summary>Reads the rows of a file, each time from its start. An invalid row throws a <see cref="RowException"/>.</summary>
internal interface IRowSource
{
    /// <summary>Sentences about how the file is interpreted. They are complete after <see cref="Examine"/>.</summary>
    IReadOnlyList<string> Notes { get; }

    /// <summary>Validates the whole file, and returns its rows. Their values may be missing.</summary>
    IEnumerable<Row> Examine();

    /// <summary>Returns the rows of an examined file.</summary>
    IEnumerable<Row> Read();
}

/// <summary>The columns that an export adds. An import without <c>--key</c> interprets them.</summary>
internal static class ExportColumns
{
    public const string Key = "_key";

    /// <summary>The text of a value that is not a JSON object.</summary>
    public const string Value = "_value";

    public const string Expires = "_expires";

    private const string TimeFormat = "yyyy-MM-dd'T'HH:mm:ss.FFF'Z'";

    public static bool Contains(string name) => name is Key or Value or Expires;

    public static string FormatExpiry(long unixMs) => DateTimeOffset
        .FromUnixTimeMilliseconds(Math.Min(unixMs, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()))
        .ToString(TimeFormat, CultureInfo.InvariantCulture);

    /// <summary>Creates the row of an exported entry from its object and the texts of these columns.</summary>
    public static Row ToRow(long line, string key, ReadOnlyMemory<byte> members, string? value, string? expires)
    {
        if (value is not null && !members.Span.SequenceEqual("{}"u8))
            throw new RowException(line, $"a row with {Value} cannot have other values.");
        Row row = new(line, key, value is null ? members : Encoding.UTF8.GetBytes(value));
        if (expires is null)
            return row;
        return DateTimeOffset.TryParseExact(expires, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var expiry)
            ? row with { Expiry = expiry }
            : throw new RowException(line, $"{Expires} is {RowException.Show(expires)}; expected a time such as 2030-01-31T12:00:00Z.");
    }
}
