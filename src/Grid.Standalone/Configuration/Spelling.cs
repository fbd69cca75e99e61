using Grid.Silo.Hosting;

namespace Grid.Server.Configuration;

/// <summary>Suggests corrections for misspelled names.</summary>
internal static class Spelling
{
    /// <summary>Returns the closest known name, or null if none is similar enough.</summary>
    public static string? Nearest(string unknown, IEnumerable<string> known)
    {
        (string Name, int Distance) nearest =
            known.Select(name => (name, EditDistance.Between(unknown, name))).DefaultIfEmpty(("", int.MaxValue)).MinBy(pair => pair.Item2);
        return nearest.Distance <= Math.Max(2, unknown.Length / 3) ? nearest.Name : null;
    }
}
