using System.Runtime.CompilerServices;

namespace Grid.Kubernetes.Tests;

/// <summary>Locates files in the repository.</summary>
internal static class Repository
{
    /// <summary>Returns the absolute path for a path that is relative to the repository's root.</summary>
    public static string PathOf(string relative) => Path.GetFullPath(Path.Combine(OwnPath(), "..", "..", "..", relative));

    private static string OwnPath([CallerFilePath] string path = "") => path;
}
