using System.Globalization;

namespace Grid.Cluster.Tests.EntityFramework;

internal static class Seeds
{
    /// <summary>Returns a test's seeds, unless <c>GRID_FROM</c> and <c>GRID_SEEDS</c> select others.</summary>
    public static IEnumerable<int> From(int first, int count) =>
        Enumerable.Range(Setting("GRID_FROM") ?? first, Setting("GRID_SEEDS") ?? count);

    private static int? Setting(string name) =>
        int.TryParse(Environment.GetEnvironmentVariable(name), CultureInfo.InvariantCulture, out int value) ? value : null;
}
