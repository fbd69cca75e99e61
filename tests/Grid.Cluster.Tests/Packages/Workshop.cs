using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Packages;

/// <summary>
/// A developer's folder outside the repository, with this build's packages and a package cache that has no other build of the same version.
/// </summary>
public sealed partial class Workshop : IAsyncLifetime
{
    /// <summary>The only package that gets ReadyToRun code here, because compiling all of them takes a minute.</summary>
    public const string Precompiled = "Grid.Storage";

    private static readonly TimeSpan CommandTime = TimeSpan.FromMinutes(9);

    private readonly TemporaryDirectory _home = new();

    /// <summary>Sets CI as a build server does, which must not affect Grid's lock files.</summary>
    private readonly Dictionary<string, string> _environment = new() { ["CI"] = "true", ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1" };

    /// <summary>The folder of the built packages.</summary>
    public string Packages => _home.Sub("packages");

    /// <summary>The machine's runtime identifier, for which applications are published.</summary>
    public static string Runtime => RuntimeInformation.RuntimeIdentifier.Split('-')[^1] is var architecture && OperatingSystem.IsLinux() ? $"linux-{architecture}" : RuntimeInformation.RuntimeIdentifier;

    public async ValueTask InitializeAsync()
    {
        // Take third-party packages from this machine's existing cache.
        string cache = Environment.GetEnvironmentVariable("NUGET_PACKAGES") is { Length: > 0 } chosen ? chosen : Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        foreach (string package in Directory.GetDirectories(cache).Where(package => !Path.GetFileName(package).StartsWith("grid.", StringComparison.Ordinal)))
            Directory.CreateSymbolicLink(Path.Combine(_home.Sub("others"), Path.GetFileName(package)), package);
        _environment["NUGET_FALLBACK_PACKAGES"] = _home.Sub("others");
        _environment["NUGET_PACKAGES"] = _home.Sub("cache");
        await ChooseSourcesAsync();

        // Wait for the image's sources to be copied first, because packing writes to the same folders.
        await ImageApp.FolderAsync();
        string configuration = Path.GetFileName(Path.GetDirectoryName(AppContext.BaseDirectory.TrimEnd(Path.DirectorySeparatorChar))!);
        string[] release = ["-p:GridRelease=true", $"-p:PrecompiledProjects={Precompiled}"];
        await RunAsync(
            ConfigurationPagesTests.Root(), "dotnet", ["pack", "Grid.sln", "-c", configuration, "--no-build", "-o", Packages, .. release]);
    }

    public ValueTask DisposeAsync()
    {
        _home.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>
    /// Restores Grid's packages only from this build, even if another source has packages with the same names. All other packages come from
    /// the machine's configured sources.
    /// </summary>
    private async Task ChooseSourcesAsync()
    {
        const string ours = "this build";
        string listed = await RunAsync(_home.Sub("anywhere"), "dotnet", "nuget", "list", "source", "--format", "Detailed");
        string[] others = [.. SourceName().Matches(listed).Select(static match => match.Groups[1].Value)];
        Assert.True(others.Length > 0, $"This machine has no source of packages:\n{listed}");
        new XElement(
            "configuration",
            new XElement("packageSources", new XElement("add", new XAttribute("key", ours), new XAttribute("value", Packages))),
            new XElement("packageSourceMapping", [new XElement("clear"), Mapped(ours, "Grid.*"), .. others.Select(static other => Mapped(other, "*"))])).Save(Path.Combine(_home.Sub("."), "NuGet.Config"));

        static XElement Mapped(string source, string packages) => new("packageSource", new XAttribute("key", source), new XElement("package", new XAttribute("pattern", packages)));
    }

    /// <summary>Matches a line such as <c>  1.  nuget.org [Enabled]</c>.</summary>
    [GeneratedRegex(@"^ *\d+\. +(.+) \[[^\]]+\]\r?$", RegexOptions.Multiline)]
    private static partial Regex SourceName();

    /// <summary>Creates an application folder with the given files.</summary>
    internal string Folder(string name, params (string Name, string Text)[] files)
    {
        foreach ((string file, string text) in files)
            File.WriteAllText(Path.Combine(_home.Sub(name), file), text);
        return _home.Sub(name);
    }

    /// <summary>Runs a program, asserts that it succeeds, and returns its output.</summary>
    internal async Task<string> RunAsync(string folder, string program, params string[] arguments)
    {
        await using ChildProcess process = ChildProcess.Start(program, arguments, folder, _environment);
        int code = await process.ExitAsync(CommandTime);
        Assert.True(code == 0, $"'{program} {string.Join(' ', arguments)}' ended with {code}:\n{process.Output}\n{process.Errors}");
        return process.Output;
    }
}
