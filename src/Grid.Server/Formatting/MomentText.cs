using System.Globalization;
using System.Text.RegularExpressions;

namespace Grid.Server.Formatting;

/// <summary>Parses and formats the times of restores.</summary>
internal static partial class MomentText
{
    private const string Ago = " ago";

    /// <summary>Every format has a time zone, because a guess could be hours off.</summary>
    private static readonly string[] Formats =
    [
        .. from separator in (string[])["'T'", " "]
           from time in (string[])["HH:mm:ss.FFFFFFF", "HH:mm"]
           from zone in (string[])["'Z'", "' UTC'", "zzz", " zzz", "zz"]
           select $"yyyy-MM-dd{separator}{time}{zone}",
    ];

    public static string Of(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <summary>Returns null if the text is invalid.</summary>
    public static DateTimeOffset? TryParse(string text, DateTimeOffset now)
    {
        if (text.EndsWith(Ago, StringComparison.Ordinal))
        {
            // A duration defaults to seconds, but "10 ago" may mean minutes, and would then include the mistake.
            string duration = text[..^Ago.Length];
            return TimeText.TryParse(duration, out TimeSpan age) && char.IsAsciiLetter(duration[^1]) ? now - age : null;
        }

        text = Fraction().Replace(text, ".$1");
        return DateTimeOffset.TryParseExact(text, Formats, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? time
            : null;
    }

    /// <summary>Logs and <c>date -Ins</c> print nanoseconds, of which .NET parses seven digits.</summary>
    [GeneratedRegex("[.,]([0-9]{1,7})[0-9]*")]
    private static partial Regex Fraction();
}
