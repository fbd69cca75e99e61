using System.Runtime.InteropServices;

namespace Grid.Server.Programs;

/// <summary>The installation of .NET on which this program runs.</summary>
internal static class DotnetInstallation
{
    /// <summary>The directory of Microsoft.NETCore.App.</summary>
    public static string Framework { get; } = Path.TrimEndingDirectorySeparator(RuntimeEnvironment.GetRuntimeDirectory());

    public static string Root { get; } = Path.GetFullPath(Path.Combine(Framework, "..", "..", ".."));

    /// <summary>The path of <c>dotnet</c>, or null if this program is self-contained.</summary>
    public static string? Executable { get; } = FindExecutable();

    private static string? FindExecutable()
    {
        string file = Path.Combine(Root, OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet");
        return Path.GetFileName(Path.GetDirectoryName(Framework)) == "Microsoft.NETCore.App" && File.Exists(file) ? file : null;
    }
}
