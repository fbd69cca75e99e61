using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Grid.Cluster.Tests.Server;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Runs the portable build of <c>grid</c> on the Arm64 runtime under QEMU. The emulator keeps this machine's memory order.</summary>
internal static class Arm64Emulator
{
    /// <summary>Lays out the runtime in a directory, and returns the words that start <c>grid</c> on it.</summary>
    public static string[] Prepare(string directory)
    {
        string libraries = UnpackedPackages.Need("arm64");
        foreach (string framework in (string[])["Microsoft.NETCore.App", "Microsoft.AspNetCore.App"])
        {
            (string pack, string version) = FindPack($"{framework}.Runtime");
            Copy(pack, "*", Path.Combine(directory, "shared", framework, version));
            Copy(pack, "libhostfxr.so", Path.Combine(directory, "host", "fxr", version));
        }

        // Without a heap limit, the runtime reserves 256 GB of addresses, which is slow in the emulator.
        string[] variables =
        [
            $"DOTNET_ROOT={directory}", "DOTNET_GCHeapHardLimit=40000000", "DOTNET_EnableWriteXorExecute=0", "DOTNET_TC_CallCounting=0",
            "DOTNET_gcServer=0",
        ];
        return ["env", .. variables, Tool.Need("qemu-aarch64"), "-cpu", "neoverse-n1", "-L", libraries, CreateExecutable(directory)];
    }

    /// <summary>Replaces the placeholder in the SDK's template with the path of the assembly, as a build does.</summary>
    private static string CreateExecutable(string directory)
    {
        byte[] template = File.ReadAllBytes(Path.Combine(FindPack("Microsoft.NETCore.App.Host").Folder, "native", "apphost"));
        byte[] placeholder = Encoding.ASCII.GetBytes(Convert.ToHexStringLower(SHA256.HashData("foobar"u8)));
        "app/grid.dll\0"u8.CopyTo(template.AsSpan(template.AsSpan().IndexOf(placeholder)));
        Directory.CreateSymbolicLink(Path.Combine(directory, "app"), AppContext.BaseDirectory);
        string file = Path.Combine(directory, "grid");
        File.WriteAllBytes(file, template);
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return file;
    }

    /// <summary>Finds one of the packs that a restore of the solution downloads for the Arm64 image.</summary>
    private static (string Folder, string Version) FindPack(string name)
    {
        string assets = Path.Combine(ConfigurationPagesTests.Root(), "src/Grid.Server/obj/project.assets.json");
        string? pack = JsonNode.Parse(File.ReadAllText(assets))!["packageFolders"]!.AsObject()
            .Select(cache => Path.Combine(cache.Key, $"{name.ToLowerInvariant()}.linux-arm64"))
            .Where(Directory.Exists)
            .SelectMany(static versions => Directory.GetDirectories(versions, $"{Environment.Version.Major}.*"))
            .MaxBy(static folder => Version.Parse(Path.GetFileName(folder).Split('-')[0]));
        Assert.True(pack is not null, $"{name}.linux-arm64 is missing. Run 'dotnet restore Grid.sln'.");
        return (Path.Combine(pack, "runtimes", "linux-arm64"), Path.GetFileName(pack));
    }

    private static void Copy(string source, string pattern, string target)
    {
        foreach (string file in Directory.GetFiles(source, pattern, SearchOption.AllDirectories))
            File.Copy(file, Path.Combine(Directory.CreateDirectory(target).FullName, Path.GetFileName(file)));
    }
}
