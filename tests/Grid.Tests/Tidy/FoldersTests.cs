using System.Text.RegularExpressions;
using Grid.Client;
using Grid.Node.Primaries;
using Grid.Silo;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>
/// Checks the layering of each project's folders against its diagram on the architecture page. A folder may use only folders on lower
/// lines.
/// </summary>
public sealed partial class FoldersTests
{
    private const string Architecture = "src/docs/architecture.md";
    private const string Server = "Grid.Server";

    /// <summary>
    /// Types whose namespace differs from their folder because other silo versions, operators or applications depend on the full name.
    /// </summary>
    private static readonly Dictionary<string, string> KeptNamespaces = new()
    {
        // If a grain class has different full names on two silos, Orleans sees two grains and rejects calls to both, which would stall a
        // rolling upgrade.
        ["ExportGrain"] = "Grid.Silo.Grains",
        ["FollowGrain"] = "Grid.Silo.Following",
        ["FrontGrain"] = "Grid.Silo.Fronts",
        ["KeyspaceGrain"] = "Grid.Silo.Grains",
        ["LinkKeysGrain"] = "Grid.Silo.Following",
        ["LinkRunnerGrain"] = "Grid.Silo.Following",
        ["ManagementGrain"] = "Grid.Silo.Grains",
        ["OperatorGrain"] = "Grid.Silo.Grains",
        ["RegionGrain"] = "Grid.Silo.Regions",
        ["RegionReaderGrain"] = "Grid.Silo.Regions",
        ["RegionSiloGrain"] = "Grid.Silo.Regions",
        ["ReplicaGrain"] = "Grid.Silo.Grains",
        ["ShardGrain"] = "Grid.Silo.Grains",

        // Orleans derives the service's identity from the interface's full name, and logs under the class's full name, which operators
        // filter by.
        ["IGridSiloService"] = "Grid.Silo.Services",
        ["GridSiloService"] = "Grid.Silo.Services",
        ["IRegionGrain"] = "Grid.Silo.Contracts",
        ["RespPeerService"] = "Grid.Silo.Resp",

        // Metadata stores keep this name in the JSON of the record.
        ["UserState"] = "Grid.Silo.Users",

        // Libraries refer to these codecs by the names that Orleans generated for them.
        ["NamedCodecs"] = "OrleansCodeGen.Grid.Client",

        // These types are public.
        ["ClusterState"] = "Grid.Silo.Records",
        ["DurationCounts"] = "Grid.Silo.Telemetry",
        ["OperationMeter"] = "Grid.Silo.Telemetry",
        ["OperationSnapshot"] = "Grid.Silo.Telemetry",
        ["ShardRecordState"] = "Grid.Silo.Records",
        ["GridRecordMissingException"] = "Grid.Silo.Services",
    };

    private static readonly string[] Projects = ["Grid.Client", "Grid.Node", "Grid.Resp", Server, "Grid.Silo"];

    /// <summary>The uses of a higher folder that are accepted, each with its reason.</summary>
    private static readonly (string Project, string Folder, string Used)[] AcceptedUses =
    [
        // The settings validate the connection strings of the stores, which are opened with those settings.
        (Server, "Configuration", "Stores"),

        // This is only a property of ASP.NET Core with the name of the class WebHost.
        (Server, "Web/Admin", "Web"),
    ];

    /// <summary>The folders of Grid.Server that do the work of its commands, without the console.</summary>
    private static readonly string[] Rooms = ["Backups", "Certificates", "Clusters", "Formatting", "Installation", "Restores", "Transfer"];

    public static TheoryData<string> Names => [.. Projects];

    [Theory]
    [MemberData(nameof(Names))]
    public void The_picture_has_every_folder(string project)
    {
        IEnumerable<string> folders =
            from home in HomesOf(project)
            from folder in Directory.GetDirectories(home, "*", SearchOption.AllDirectories)
            where Directory.EnumerateFiles(folder, "*.cs").Any()
            let name = Path.GetRelativePath(home, folder).Replace('\\', '/')
            where name.Split('/')[0] is not ("bin" or "obj")
            select name;
        Assert.Equal(folders.Distinct().Order(StringComparer.Ordinal), ReadPicture(project).Keys.Order(StringComparer.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void A_folder_uses_only_those_below_it(string project)
    {
        Dictionary<string, int> heights = ReadPicture(project);
        Source[] files = [.. FilesOf(project, heights.Keys)];
        Dictionary<string, Source> homes = [];
        foreach (Source file in files)
        {
            foreach (string type in file.Types)
                Assert.True(homes.TryAdd(type, file) || homes[type].Folder == file.Folder, $"{type} is in {homes[type].Folder}/ and in {file.Folder}/.");
        }

        Assert.True(homes.Count > files.Length / 2);
        string[] wrong = [.. files.SelectMany(file => UsedBy(file, project, homes)
            .Where(used => used.Folder != file.Folder && heights.TryGetValue(used.Folder, out int height) && height >= heights[file.Folder])
            .Where(used => !AcceptedUses.Contains((project, file.Folder, used.Folder)))
            .Select(used => $"{file.Folder}/{file.Name} uses {used.Name} of {used.Folder}/"))];
        Assert.True(wrong.Length == 0, $"""
            {string.Join('\n', wrong)}
            In {project} a folder uses only those in lines below its own (the picture in {Architecture}, "{HeadingOf(project)}"), so that it can be understood without the rest. Either
            - the file belongs into a folder further up, or what it uses into one further down; or
            - have what is above hand in what is needed: a value, a delegate, an interface that stands below; or
            - the order itself is wrong: change the picture.
            """);
    }

    /// <remarks>Of the types in the namespace Terminals, only those that format numbers and check paths need no terminal.</remarks>
    [Fact]
    public void Backups_restores_transfers_and_installation_do_not_use_the_console()
    {
        string[] terminalTypes =
        [
            .. FilesOf(Server, ["Terminals"]).Concat(FilesOf("Grid.CommandLine", ["Terminals"]))
                .SelectMany(static file => file.Types).Except(["Amounts", "GivenPath"]),
        ];
        Assert.Contains("Terminal", terminalTypes);
        Regex forbidden = new($@"\b(System\.CommandLine|Spectre|Server\.Commands|Console|{string.Join('|', terminalTypes)})\b");

        // Strings are searched too, because they can interpolate a call.
        string[] wrong =
        [
            .. from room in Rooms
               from folder in DirectoriesOf(Server, room)
               from file in Directory.EnumerateFiles(folder, "*.cs", SearchOption.AllDirectories)
               from line in File.ReadLines(file)
               where !line.TrimStart().StartsWith("//", StringComparison.Ordinal)
               from match in forbidden.Matches(line)
               select $"{Path.GetRelativePath(Page.Root, file)} uses {match.Value}",
        ];
        Assert.True(wrong.Length == 0, $"""
            {string.Join('\n', wrong)}
            Only a command parses arguments and prints. Return a result, throw a CommandException, or take a callback or an IReporter.
            """);
    }

    /// <remarks>A file with several namespaces extends namespaces that belong to other folders.</remarks>
    [Theory]
    [MemberData(nameof(Names))]
    public void A_namespace_is_its_folders_or_the_one_that_others_know(string project) =>
        Assert.Empty(FilesOf(project, ReadPicture(project).Keys)
            .Select(file => (file, expected: KeptNamespaces.GetValueOrDefault(file.Name.Split('.')[0], $"{project}.{file.Folder.Replace('/', '.')}")))
            .Where(pair => pair.file.Namespace.Length > 0 && pair.file.Namespace != pair.expected).Select(pair => $"{pair.file.Folder}/{pair.file.Name}: {pair.expected} is expected"));

    [Fact]
    public void Types_that_others_know_by_their_full_names_have_them() =>
        Assert.DoesNotContain(
            KeptNamespaces.Where(static kept => kept.Key != "NamedCodecs").Select(kept => $"{kept.Value}.{kept.Key}"),
            static name => new[] { typeof(GridOptions), typeof(GridClusterClientExtensions), typeof(ShardHost) }
                .All(type => type.Assembly.GetType(name) is null));

    /// <summary>Returns the directories of a project, and of the one that shares its namespaces and its diagram.</summary>
    private static IEnumerable<string> HomesOf(string project)
    {
        string[] names = project switch
        {
            Server => [Server, "Grid.Standalone"],
            "Grid.Client" => [project, "Grid.Client.Core"],
            _ => [project],
        };
        return names.Select(static name => Path.Combine(Page.Root, "src", name));
    }

    private static string[] DirectoriesOf(string project, string folder)
    {
        string[] found = [.. HomesOf(project).Select(home => Path.Combine(home, folder)).Where(Directory.Exists)];
        Assert.True(found.Length > 0, $"{project} has no folder {folder}.");
        return found;
    }

    private static string HeadingOf(string project) => $"## The folders of {project}";

    private static IEnumerable<Source> FilesOf(string project, IEnumerable<string> folders) =>
        from folder in folders
        from directory in DirectoriesOf(project, folder)
        from file in Directory.EnumerateFiles(directory, "*.cs")
        select new Source(folder, Path.GetFileName(file), $"\n{WithoutWords().Replace(File.ReadAllText(file), "")}");

    /// <summary>
    /// Returns the namespaces that a file imports, possibly for extension methods, and the visible types that it mentions.
    /// </summary>
    private static IEnumerable<(string Folder, string Name)> UsedBy(Source file, string project, Dictionary<string, Source> homes) =>
        Import().Matches(file.Text).Select(match => match.Groups[1].Value).Where(imported => imported.StartsWith($"{project}.", StringComparison.Ordinal))
            .Select(imported => (imported[(project.Length + 1)..].Replace('.', '/'), "the namespace"))
            .Concat(Word().Matches(file.Text).Select(match => match.Value).Distinct().Where(word => homes.TryGetValue(word, out Source? home) && file.Sees(home.Namespace, word)).Select(type => (homes[type].Folder, type)));

    /// <summary>Maps each folder to its line in the diagram. The lowest line is 0.</summary>
    private static Dictionary<string, int> ReadPicture(string project)
    {
        string heading = HeadingOf(project);
        string[][] lines = [.. Page.Read(Architecture).Lines.SkipWhile(line => line != heading).SkipWhile(line => line != "```").Skip(1).TakeWhile(line => line != "```").Select(line => line.Split("  ")[0].Split(" · "))];
        Assert.True(lines.Length > 0, $"{Architecture} has no picture below \"{heading}\".");
        return lines.Reverse().SelectMany((folders, height) => folders.Select(folder => (folder, height))).ToDictionary(line => line.folder, line => line.height);
    }

    /// <summary>Matches comments and string literals.</summary>
    [GeneratedRegex(@"//.*|""(?:[^""\\\n]|\\.)*""")]
    private static partial Regex WithoutWords();

    [GeneratedRegex(@"\n(?:public|internal) (?:(?:static|sealed|abstract|partial|readonly|ref|unsafe) )*(?:class|record(?: struct)?|struct|interface|enum) (\w+)")]
    private static partial Regex Declaration();

    [GeneratedRegex(@"\nnamespace ([\w.]+);")]
    private static partial Regex Home();

    [GeneratedRegex(@"\nusing ([\w.]+);")]
    private static partial Regex Import();

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();

    /// <summary>A source file of a project.</summary>
    /// <param name="Folder">The folder, relative to the project root.</param>
    /// <param name="Name">The file name.</param>
    /// <param name="Text">The source text without comments and string literals.</param>
    private sealed record Source(string Folder, string Name, string Text)
    {
        public string Namespace { get; } = Home().Match(Text).Groups[1].Value;

        public IEnumerable<string> Types => Declaration().Matches(Text).Select(match => match.Groups[1].Value);

        /// <summary>
        /// Returns whether the name refers to that type in this file, and not to a member or another type with the same name.
        /// </summary>
        public bool Sees(string @namespace, string type) => $"{Namespace}.".StartsWith($"{@namespace}.", StringComparison.Ordinal)
            || Text.Contains($"\nusing {@namespace};", StringComparison.Ordinal) || Text.Contains($"{@namespace[(@namespace.LastIndexOf('.') + 1)..]}.{type}", StringComparison.Ordinal);
    }
}
