using System.Globalization;
using System.Text;
using Grid.Admin.Data;

namespace Grid.Server.Formatting;

/// <summary>Converts keys and values to and from text.</summary>
internal static class EntryText
{
    private static readonly UTF8Encoding Strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>Parses a key or value from the command line.</summary>
    /// <param name="text">The argument.</param>
    /// <param name="hex">Whether the argument is hexadecimal.</param>
    /// <param name="what">The name of the argument, for messages.</param>
    /// <exception cref="CommandException">The argument is not valid hexadecimal or not valid UTF-8.</exception>
    public static byte[] Parse(string text, bool hex, string what)
    {
        if (!hex)
        {
            if (RawArguments.ChangedIn(text) is { } bytes)
                throw new CommandException(ExitCode.Usage,
                    $"the {what} is not valid UTF-8. Pass it in hexadecimal with {(what == "value" ? "--hex" : "--key-hex")}: " +
                    $"{Convert.ToHexStringLower(bytes)}.");
            return Strict.GetBytes(text);
        }

        try
        {
            return Convert.FromHexString(text);
        }
        catch (FormatException malformed)
        {
            throw new CommandException(ExitCode.Usage,
                $"the {what} is not hexadecimal; expected an even number of digits 0-9, a-f.", malformed);
        }
    }

    /// <summary>
    /// Formats bytes as one line, escaping control characters and invalid UTF-8 as <c>\n</c>, <c>\t</c>, <c>\\</c> or <c>\xNN</c>.
    /// </summary>
    public static string Line(ReadOnlySpan<byte> bytes)
    {
        StringBuilder line = new(bytes.Length);
        while (!bytes.IsEmpty)
        {
            bool whole = Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == System.Buffers.OperationStatus.Done;
            if (whole && rune.Value == '\\')
                line.Append(@"\\");
            else if (whole && rune.Value == '\n')
                line.Append(@"\n");
            else if (whole && rune.Value == '\t')
                line.Append(@"\t");
            else if (whole && !Rune.IsControl(rune))
                line.Append(rune);
            else
                AppendHex(line, bytes[..length]);
            bytes = bytes[length..];
        }

        return line.ToString();
    }

    /// <summary>Formats a value as one line: a <see cref="decimal"/> as a number, and anything else like <see cref="Line"/>.</summary>
    public static string ValueLine(ReadOnlySpan<byte> value) => StoredText.TryDecimal(value) ?? Line(value);

    private static void AppendHex(StringBuilder line, ReadOnlySpan<byte> bytes)
    {
        foreach (byte value in bytes)
            line.Append(CultureInfo.InvariantCulture, $@"\x{value:x2}");
    }
}

/// <summary>An entry in <c>--json</c> output. Valid UTF-8 is written as text and other bytes as Base64.</summary>
internal sealed record EntryJson(string? Key, string? KeyBase64, string? Value, string? ValueBase64, ulong Version, DateTimeOffset? ExpiresAt)
{
    /// <summary>The version in decimal digits, because JavaScript and jq round numbers above 2^53.</summary>
    public string VersionText => Version.ToString(CultureInfo.InvariantCulture);

    /// <summary>The type of a collection, or null for a string.</summary>
    public string? Type { get; init; }

    public static EntryJson Of(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool withValue, ulong version, DateTimeOffset? expiresAt)
    {
        string? keyText = StoredText.TryText(key);
        string? valueText = withValue ? StoredText.TryText(value) : null;
        return new EntryJson(
            keyText,
            keyText is null ? Convert.ToBase64String(key) : null,
            valueText,
            withValue && valueText is null ? Convert.ToBase64String(value) : null,
            version,
            expiresAt);
    }
}
