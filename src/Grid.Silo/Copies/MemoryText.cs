using System.Globalization;

namespace Grid.Silo.Copies;

/// <summary>Formats amounts of memory for messages.</summary>
internal static class MemoryText
{
    public static string MiB(double bytes) => string.Create(CultureInfo.InvariantCulture, $"{bytes / (1 << 20):0.#} MiB");
}
