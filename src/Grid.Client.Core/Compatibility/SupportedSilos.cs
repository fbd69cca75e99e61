using Grid.Client.Contracts;

namespace Grid.Client.Compatibility;

/// <summary>The oldest release of a silo that this version works with, as a client or as another silo.</summary>
internal static class SupportedSilos
{
    public const string OldestVersion = "0.8.0";

    /// <summary>The oldest release that serves a client without grain calls.</summary>
    public const string OldestDirectVersion = "0.9.0";

    private static readonly Version Oldest = new(OldestVersion);

    /// <summary>Returns whether a client can reach the silo that has described its cluster only with grain calls.</summary>
    public static bool NeedsGrainCalls(ClusterInfo info) =>
        Version.TryParse(info.Version.Split('-')[0], out Version? version) && version < new Version(OldestDirectVersion);

    /// <summary>Returns why a client can't use the silo that has described its cluster, or null if it can.</summary>
    public static string? FindProblem(ClusterInfo info) =>
        Version.TryParse(info.Version.Split('-')[0], out Version? version) && version < Oldest
            ? $"a silo runs Grid {info.Version}, but this client needs {OldestVersion} or later. Upgrade the silos first, or use a " +
                "client of their version."
            : null;
}
