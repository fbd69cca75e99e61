using System.Globalization;

namespace Grid.Server.Formatting;

/// <summary>
/// Parses and formats durations: a number followed by <c>ms</c>, <c>s</c>, <c>m</c>, <c>h</c> or <c>d</c>. The default unit is seconds.
/// </summary>
internal static class TimeText
{
    private static readonly (string Unit, double Seconds)[] Units = [("ms", 0.001), ("s", 1), ("m", 60), ("h", 3600), ("d", 86400), ("", 1)];

    /// <summary>Formats a duration in the largest unit that divides it evenly. The result can be parsed again.</summary>
    public static string Of(TimeSpan time)
    {
        (string unit, double seconds) = Units.Where(static unit => unit.Unit.Length > 0).OrderByDescending(static unit => unit.Seconds).First(unit => unit.Seconds < 1 || time.TotalSeconds % unit.Seconds == 0);
        return string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds / seconds:0.###}{unit}");
    }

    /// <summary>Parses a positive duration of at most 100 years.</summary>
    public static bool TryParse(string text, out TimeSpan time)
    {
        time = default;
        (string unit, double seconds) = Units.First(unit => text.EndsWith(unit.Unit, StringComparison.OrdinalIgnoreCase));
        if (!double.TryParse(text.AsSpan(0, text.Length - unit.Length), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double number))
            return false;
        double total = number * seconds;
        if (total is not (> 0 and <= 36_500 * 86_400.0))
            return false;
        time = TimeSpan.FromSeconds(total);
        return time > TimeSpan.Zero;
    }
}
