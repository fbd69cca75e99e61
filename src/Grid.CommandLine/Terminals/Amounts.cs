using System.Globalization;

namespace Grid.Server.Terminals;

/// <summary>Formats and parses numbers for display.</summary>
public static class Amounts
{
    private const double MostBytes = 1L << 60;
    private static readonly string[] Units = ["B", "KiB", "MiB", "GiB", "TiB"];

    /// <summary>Formats a byte count with a binary unit.</summary>
    public static string Bytes(double bytes)
    {
        int unit = 0;
        while (Math.Abs(bytes) >= 1024 && unit < Units.Length - 1)
        {
            bytes /= 1024;
            unit++;
        }

        return string.Create(CultureInfo.InvariantCulture, $"{bytes:0.#} {Units[unit]}");
    }

    /// <summary>Parses a byte count in the format of <see cref="Bytes"/>. The unit is optional.</summary>
    public static bool TryReadBytes(string text, out long bytes)
    {
        int unit = Array.FindLastIndex(Units, known => text.EndsWith(known, StringComparison.OrdinalIgnoreCase));
        string number = unit < 0 ? text : text[..^Units[unit].Length].TrimEnd();
        bool isRead = double.TryParse(number, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double amount);
        amount *= Math.Pow(1024, Math.Max(unit, 0));
        bytes = amount <= MostBytes ? (long)amount : 0;
        return isRead && amount <= MostBytes;
    }

    /// <summary>Formats a count with thousands separators.</summary>
    public static string Count(double count) => count.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>Formats a count per second.</summary>
    public static string Rate(double count, TimeSpan time) => Count(count / Math.Max(time.TotalSeconds, 0.001)) + "/s";

    /// <summary>Formats bytes per second.</summary>
    public static string ByteRate(double bytes, TimeSpan time) => Bytes(bytes / Math.Max(time.TotalSeconds, 0.001)) + "/s";

    /// <summary>Formats seconds with one decimal place.</summary>
    public static string Seconds(TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.0} s");
}
