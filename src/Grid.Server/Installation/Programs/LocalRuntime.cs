using System.Runtime.InteropServices;
using Grid.Server.Programs;
using Microsoft.AspNetCore.Builder;

namespace Grid.Server.Installation.Programs;

/// <summary>The installed .NET runtime on which this tool runs.</summary>
internal static class LocalRuntime
{
    private static readonly Lazy<byte[]> Packed = new(Pack);

    /// <summary>The runtime identifier, or null if this tool is self-contained. A distribution's own build names that distribution.</summary>
    public static string? Platform => DotnetInstallation.Executable is null ? null : RuntimeInformation.RuntimeIdentifier;

    /// <summary>The runtime's files, under the directory dotnet.</summary>
    public static byte[] Archive => Packed.Value;

    private static byte[] Pack()
    {
        string aspNetCore = Path.GetDirectoryName(typeof(WebApplication).Assembly.Location)!;
        string[] folders = [Path.Combine(DotnetInstallation.Root, "host"), DotnetInstallation.Framework, aspNetCore];
        IEnumerable<string> files = folders.SelectMany(static folder => Directory.GetFiles(folder, "*", SearchOption.AllDirectories));
        return TarArchive.OfFiles("dotnet", DotnetInstallation.Root, files.Append(DotnetInstallation.Executable!));
    }
}
