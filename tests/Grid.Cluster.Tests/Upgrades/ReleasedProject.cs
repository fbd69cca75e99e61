using System.Xml.Linq;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>A test project in which files of the previous release replace the current ones. Its references are not rebuilt.</summary>
/// <param name="name">The name of the project.</param>
internal sealed class ReleasedProject(string name) : IDisposable
{
    private static readonly TimeSpan StepTime = TimeSpan.FromMinutes(Suite.IsFullRun ? 60 : 10);
    private static readonly string Root = ConfigurationPagesTests.Root();
    private static readonly string Configuration = new DirectoryInfo(AppContext.BaseDirectory).Parent!.Name;

    private readonly TemporaryDirectory _home = new();

    private string Output => _home.Sub($"root/tests/{name}/bin/{Configuration}/net11.0");

    public async Task<CommandOutcome> BuildAsync(IReadOnlyList<ReleasedFile> files)
    {
        bool isBuilt = File.Exists(Path.Combine(Root, "tests", name, "bin", Configuration, "net11.0", $"{name}.dll"));
        Assert.SkipUnless(isBuilt, $"This test needs a {Configuration} build of tests/{name}.");

        // Tests find the programs of other projects relative to their own.
        string tests = _home.Sub("root/tests");
        Directory.CreateSymbolicLink(Path.Combine(_home.Sub("root"), "src"), Path.Combine(Root, "src"));
        foreach (DirectoryInfo other in new DirectoryInfo(Path.Combine(Root, "tests")).GetDirectories().Where(other => other.Name != name))
            Directory.CreateSymbolicLink(Path.Combine(tests, other.Name), other.FullName);

        string sources = _home.Sub("sources");
        foreach (ReleasedFile file in files)
        {
            _home.Sub($"sources/{Path.GetDirectoryName(file.Path)}");
            File.WriteAllText(Path.Combine(sources, file.Path), file.Text);
        }

        string settings = Path.Combine(sources, "Released.props");
        File.WriteAllText(settings, $"""
            <Project>
              <PropertyGroup Condition="'$(MSBuildProjectName)' == '{name}'">
                <OutDir>{Output}/</OutDir>
                <IntermediateOutputPath>{_home.Sub("obj")}/</IntermediateOutputPath>
              </PropertyGroup>
              <Target Name="UseReleasedFiles" BeforeTargets="BeforeBuild" Condition="'$(MSBuildProjectName)' == '{name}'">
                <PropertyGroup>
                  <PathMap>{sources}=$(GridRoot.TrimEnd('/'))</PathMap>
                </PropertyGroup>
                <ItemGroup>
                  <Compile Remove="{string.Join(';', files.Select(file => Path.GetRelativePath($"tests/{name}", file.Path)))}" />
                  <Compile Include="{sources}/**/*.cs" />
                </ItemGroup>
              </Target>
            </Project>
            """);
        return await RunAsync(
            "nice",
            [
                "-n", "5", "dotnet", "build", "-m:1", "-c", Configuration, "--no-restore", "--no-dependencies", "-v:quiet",
                $"-p:CustomAfterMicrosoftCommonProps={settings}", "-p:RunAnalyzers=false", "-p:GenerateDocumentationFile=false",
                "-p:ProduceReferenceAssembly=false", "-p:Nullable=annotations", "-p:CreateHardLinksForCopyLocalIfPossible=true",
            ]);
    }

    /// <summary>Runs test methods, one at a time, and returns the names of those that ran or were skipped.</summary>
    public async Task<(CommandOutcome Outcome, string[] Tests)> TestAsync(IEnumerable<string> tests)
    {
        string report = Path.Combine(_home.Sub("results"), "tests.xml");
        string[] filters = [.. tests.SelectMany(static test => (string[])["-method", $"*.{test}"])];
        string[] options = ["-noLogo", "-noColor", "-parallelMode", "none", "-result-xml", report];
        CommandOutcome outcome = await RunAsync(Path.Combine(Output, name), [.. options, .. filters]);
        IEnumerable<XElement> results = File.Exists(report) ? XDocument.Load(report).Descendants("test") : [];
        return (outcome, [.. results.Select(static test => test.Attribute("method")!.Value)]);
    }

    public void Dispose() => _home.Dispose();

    private async Task<CommandOutcome> RunAsync(string program, string[] arguments)
    {
        // The tests share the server of this run instead of building another image.
        Dictionary<string, string> variables = new()
        {
            ["GRID_TEST_IMAGE"] = "0",
            [GridBinary.PathVariable] = Path.Combine(OperatorMachine.Program, "grid"),
        };
        await using ChildProcess process = ChildProcess.Start(program, arguments, Path.Combine(Root, "tests", name), variables);
        process.EndsChildren = true;
        return new CommandOutcome(await process.ExitAsync(StepTime), process.Output, process.Errors);
    }
}
