using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Builder;

namespace Grid.Server.Installation.Programs;

/// <summary>The installed .NET runtime on which this tool runs.</summary>
internal static class LocalRuntime
{
    private static readonly string Framework = Path.TrimEndingDirectorySeparator(RuntimeEnvironment.GetRuntimeDirectory());
    private static readonly string Root = Path.GetFullPath(Path.Combine(Framework, "..", "..", ".."));
    private static readonly Lazy<byte[]> Packed = new(Pack);

    /// <summary>The path of <c>dotnet</c>, or null if this tool is self-contained.</summary>
    public static string? Dotnet { get; } = FindDotnet();

    /// <summary>The runtime identifier, or null if this tool is self-contained. A distribution's own build names that distribution.</summary>
    public static string? Platform => Dotnet is null ? null : RuntimeInformation.RuntimeIdentifier;

    /// <summary>The runtime's files, under the directory dotnet.</summary>
    public static byte[] Archive => Packed.Value;

    private static string? FindDotnet()
    {
        string file = Path.Combine(Root, OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet");
        return Path.GetFileName(Path.GetDirectoryName(Framework)) == "Microsoft.NETCore.App" && File.Exists(file) ? file : null;
    }

    private static byte[] Pack()
    {
        string[] folders = [Path.Combine(Root, "host"), Framework, Path.GetDirectoryName(typeof(WebApplication).Assembly.Location)!];
        IEnumerable<string> files = folders.SelectMany(static folder => Directory.GetFiles(folder, "*", SearchOption.AllDirectories));
        return TarArchive.OfFiles("dotnet", Root, files.Append(Dotnet!));
    }
}
