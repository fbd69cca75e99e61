using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace Grid.Docs.Site;

/// <summary>Builds the site with DocFX, from the repository's pages and the libraries' Release assemblies.</summary>
internal static class SiteBuilder
{
    /// <returns>The site's directory.</returns>
    /// <exception cref="InvalidDataException">A link is broken, or DocFX has reported another problem.</exception>
    public static string Build()
    {
        string project = Path.GetDirectoryName(Path.GetDirectoryName(OwnPath()))!;
        string root = Path.GetFullPath(Path.Combine(project, "..", "..", ".."));
        string output = Path.Combine(root, "artifacts", "docs");
        if (Directory.Exists(output))
            Directory.Delete(output, recursive: true);

        // The tests that read the repository's pages skip folders with this name.
        string staging = Directory.CreateDirectory(Path.Combine(output, "obj")).FullName;
        string configuration = Path.Combine(staging, "docfx.json");
        File.WriteAllText(configuration, Configuration(root, project));

        RunDotnet(root, "tool", "restore");
        RunDotnet(root, "docfx", "metadata", configuration, "--warningsAsErrors", "--logLevel", "warning");
        new SitePages(root, staging).CopyAll();
        Navigation.Write(staging);
        RunDotnet(root, "docfx", "build", configuration, "--warningsAsErrors", "--logLevel", "warning");
        return Path.Combine(output, "site");
    }

    private static string Configuration(string root, string project)
    {
        string[] assemblies = [.. Directory.GetDirectories(Path.Combine(root, "src"))
            .Where(static folder => File.Exists(Path.Combine(folder, "PublicAPI.Shipped.txt")))
            .Select(Path.GetFileName)
            .Select(static name => $"{name}/bin/Release/net11.0/{name}.dll")];
        if (assemblies.FirstOrDefault(path => !File.Exists(Path.Combine(root, "src", path))) is { } missing)
            throw new FileNotFoundException($"src/{missing} doesn't exist. Build in the Release configuration.");

        return File.ReadAllText(Path.Combine(project, "Site", "docfx.json"))
            .Replace("\"$ASSEMBLIES\"", JsonSerializer.Serialize(assemblies), StringComparison.Ordinal);
    }

    private static void RunDotnet(string directory, params string[] arguments)
    {
        ProcessStartInfo start = new("dotnet", arguments) { WorkingDirectory = directory };

        // DocFX runs for seconds, most of which is JIT compilation. These settings make that cheaper.
        start.Environment["DOTNET_TieredPGO"] = "0";
        start.Environment["DOTNET_EnableWriteXorExecute"] = "0";
        start.Environment["DOTNET_gcConcurrent"] = "0";
        start.Environment["DOTNET_TC_CallCountThreshold"] = "0x400";
        using Process process = Process.Start(start)!;
        process.WaitForExit();
        if (process.ExitCode != 0)
            throw new InvalidDataException($"'dotnet {string.Join(' ', arguments)}' failed. Fix the warnings and errors above.");
    }

    private static string OwnPath([CallerFilePath] string path = "") => path;
}
