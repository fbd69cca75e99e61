using System.Xml.Linq;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Upgrades;

namespace Grid.Cluster.Tests.Embedding.Table;

/// <summary>Compiles <see cref="HostedProgram"/> with the libraries of an earlier release, from the repository's history.</summary>
internal static class EarlierTable
{
    private const string Program = """
        using Grid.Cluster.Tests.Embedding.Table;

        // A row can block threads forever, and then gives up its turn.
        ThreadPool.SetMinThreads(100, 100);
        await Task.WhenAll(await StartAllAsync());
        Environment.Exit(0);

        async Task<List<Task>> StartAllAsync()
        {
            List<Task> runs = [];
            foreach (string[][] rows in args.Select(row => row.Split(' ')).Chunk(4))
            {
                Task all = Task.WhenAll(rows.Select(RunAsync));
                runs.Add(all);
                await Task.WhenAny(all, Task.Delay(TimeSpan.FromSeconds(8)));
            }

            return runs;
        }

        static async Task RunAsync(string[] words)
        {
            string folder = Directory.CreateDirectory(words[1]).FullName;
            HostedProgram program = new(HostingRow.Parse(words[0]), [int.Parse(words[1]), int.Parse(words[2])], folder);
            Task run = Task.Run(program.RunAsync).WaitAsync(TimeSpan.FromSeconds(90));
            await run.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Console.WriteLine($"{words[0]} {(run.IsCompletedSuccessfully ? "works" : $"fails: {run.Exception?.InnerException?.Message}")}");
        }
        """;

    private static readonly string[] Containers = ["Autofac.Extensions.DependencyInjection", "Castle.Windsor.MsDependencyInjection"];

    /// <summary>Returns the program's assembly. Each argument has a row and two ports, and it prints whether the row works.</summary>
    public static async Task<string> BuildAsync(string version, string commit)
    {
        string root = ConfigurationPagesTests.Root();
        string source = Path.Combine(root, "artifacts", "releases", $"{version}-source");
        if (!Directory.Exists(source))
        {
            string incomplete = $"{source}.{Environment.ProcessId}.tmp";
            await PreviousRelease.ExportAsync(root, commit, incomplete);
            Directory.Move(incomplete, source);
        }

        string project = Directory.CreateDirectory(Path.Combine(source, "src", "Table")).FullName;
        File.WriteAllText(Path.Combine(project, "table.csproj"), DescribeProject(root, version));
        File.WriteAllText(Path.Combine(project, "Program.cs"), Program);
        await PreviousRelease.BuildAsync(project);
        return Path.Combine(PreviousRelease.FindOutput(project), "table.dll");
    }

    private static string DescribeProject(string root, string version)
    {
        string table = Path.Combine(root, "tests", "Grid.Cluster.Tests", "Embedding", "Table");
        IEnumerable<string> containers =
            from package in XDocument.Load(Path.Combine(root, "tests", "Directory.Packages.props")).Descendants("PackageVersion")
            let name = package.Attribute("Include")!.Value
            where Containers.Contains(name)
            select $"""<PackageReference Include="{name}" VersionOverride="{package.Attribute("Version")!.Value}" />""";
        return $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <IsPackable>false</IsPackable>
                <ServerGarbageCollection>false</ServerGarbageCollection>
                <TieredPGO>false</TieredPGO>
                <DefineConstants>GRID_{version[..3].Replace('.', '_')}</DefineConstants>
              </PropertyGroup>
              <ItemGroup>
                <Compile Include="{table}/{nameof(HostingRow)}.cs;{table}/{nameof(HostedProgram)}.cs" />
                <PackageReference Include="Microsoft.EntityFrameworkCore.Sqlite" />
                {string.Concat(containers)}
                <ProjectReference Include="../Grid.Caching/Grid.Caching.csproj" />
                <ProjectReference Include="../Grid.EntityFrameworkCore/Grid.EntityFrameworkCore.csproj" />
              </ItemGroup>
            </Project>
            """;
    }
}
