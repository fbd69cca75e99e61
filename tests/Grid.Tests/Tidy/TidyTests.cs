using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Grid.Server;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks repository conventions that the compiler cannot.</summary>
public sealed partial class TidyTests
{
    private const int LinesMax = 400;
    private const int MaxTypeLines = 800;
    private const string Architecture = "src/docs/architecture.md";

    /// <summary>The files that may exceed the length limit, each with the reason.</summary>
    private static readonly Dictionary<string, string> LongFiles = [];

    /// <summary>The projects that each project may reference, according to the architecture page.</summary>
    private static readonly Dictionary<string, string[]> Layers = ReadLayers();

    private static readonly string[] PureLayers = ["Grid.Formats", "Grid.Histories", "Grid.Storage", "Grid.Commands", "Grid.Replication"];

    private static readonly string[] SiloFolders =
    [
        "src/Grid.Consensus/", "src/Grid.Following/", "src/Grid.Node/", "src/Grid.Regions/", "src/Grid.Resp/", "src/Grid.Security/",
        "src/Grid.Silo/",
    ];

    public static TheoryData<string> Projects =>
        [.. Directory.GetDirectories(Path.Combine(Root(), "src")).Where(folder => Directory.GetFiles(folder, "*.csproj").Length > 0).Select(folder => Path.GetFileName(folder)!)];

    [Fact]
    public void No_file_is_longer_than_a_reader_can_hold()
    {
        string[] tooLong = [.. Sources().Where(file => File.ReadLines(file).Count() > LinesMax && !LongFiles.ContainsKey(Path.GetFileName(file))).Select(Shown)];
        Assert.Empty(tooLong);
    }

    /// <summary>Partial files must not hide a type with several jobs. Give a job its own type, with its own state.</summary>
    [Fact]
    public void No_type_is_too_long_across_its_partial_files()
    {
        Dictionary<string, int> lines = [];
        foreach (string file in Sources().Where(static file => Shown(file).StartsWith("src/", StringComparison.Ordinal)))
        {
            string text = File.ReadAllText(file);
            foreach (Match part in PartialType().Matches(text))
            {
                string type = $"{Namespace().Match(text).Groups[1].Value}.{part.Groups["name"].Value}";
                lines[type] = lines.GetValueOrDefault(type) + part.Groups["body"].ValueSpan.Count('\n');
            }
        }

        Assert.True(lines.Values.Max() > LinesMax, "The parts of a type were not added up.");
        Assert.Empty(lines.Where(static type => type.Value > MaxTypeLines).Select(static type => $"{type.Value} lines: {type.Key}"));
    }

    [Fact]
    public void Files_with_data_are_created_only_through_PrivateFiles()
    {
        string[] folders =
        [
            .. SiloFolders, "src/Grid.Server/Backups/", "src/Grid.Server/Restores/", "src/Grid.Server/Transfer/",
            "src/Grid.Server/Commands/Backups/", "src/Grid.Server/Commands/Transfer/",
        ];
        IEnumerable<string> creations = Sources()
            .Where(file => folders.Any(folder => Shown(file).StartsWith(folder, StringComparison.Ordinal)))
            .Where(static file => Path.GetFileName(file) != "PrivateFiles.cs")
            .SelectMany(static file => FileCreation().Matches(File.ReadAllText(file)).Select(match => $"{Shown(file)}: {match.Value}"));
        Assert.Empty(creations);
    }

    [Fact]
    public void The_pure_layers_use_no_clock_tasks_or_random_numbers()
    {
        List<string> found = [];
        foreach (string file in Sources().Where(file => PureLayers.Any(layer => Shown(file).StartsWith($"src/{layer}/", StringComparison.Ordinal))))
        {
            int line = 0;
            foreach (string text in File.ReadLines(file))
            {
                line++;
                if (Impure().Match(WithoutComment(text)) is { Success: true } match)
                    found.Add($"{Shown(file)}:{line}: {match.Value}");
            }
        }

        Assert.Empty(found);
    }

    [Fact]
    public void The_silo_reads_the_time_from_its_provider()
    {
        // These adapt the system's provider, or need the real time: for file times, spans, unique numbers, CPU bursts, the scripts'
        // CPU limit, and the start times that two clusters compare. The in-process host keeps the real time beside a test's clock.
        string[] exempt =
        [
            "AwaitedAcknowledgements", "BackgroundThreads", "BeatThread", "ClusterStanding", "CopyHost", "EarlierSilos",
            "GridSiloExtensions", "GridSiloServiceClient", "RespFeature", "RivalClusters", "SiloClock", "SnapshotFiles", "StoreAttempt",
            "SyncTraces",
        ];
        string[] clocks = ["TimeProvider.System", "TickCount", ".UtcNow", "DateTime.Now"];
        Assert.Equal(exempt, Sources()
            .Where(file => SiloFolders.Any(folder => Shown(file).StartsWith(folder, StringComparison.Ordinal)))
            .Where(static file => !Shown(file).StartsWith("src/Grid.Silo/InProcess/", StringComparison.Ordinal))
            .Where(file => File.ReadLines(file).Any(line => clocks.Any(WithoutComment(line).Contains)))
            .Select(Path.GetFileNameWithoutExtension)
            .Order(StringComparer.Ordinal));
    }

    /// <summary>On Unix, these methods report success after a failed <c>fsync</c>.</summary>
    [Fact]
    public void Only_DiskFlush_calls_the_flush_methods_of_the_runtime()
    {
        string[] calls = ["Flush(true)", "flushToDisk", "FlushToDisk"];
        IEnumerable<string> callers = Sources().Where(file => Shown(file).StartsWith("src/", StringComparison.Ordinal))
            .Where(file => File.ReadLines(file).Any(line => calls.Any(call => line.Contains(call, StringComparison.Ordinal))));
        Assert.Equal(["src/Grid.Node/Files/DiskFlush.cs"], callers.Select(Shown));
    }

    [Fact]
    public void Nothing_is_left_for_later()
    {
        string own = Path.GetFileName(OwnPath());
        string[] left = [.. Sources().Where(file => Path.GetFileName(file) != own).SelectMany(file => File.ReadLines(file).Select((text, i) => (text, where: $"{Shown(file)}:{i + 1}")))
            .Where(line => Postponed().IsMatch(line.text)).Select(line => line.where)];
        Assert.Empty(left);
    }

    /// <summary>This is the only <c>dotnet format</c> rule that neither the compiler nor <c>dotnet format whitespace</c> checks.</summary>
    [Fact]
    public void Imports_are_in_the_order_of_their_names_the_systems_first()
    {
        string[] found = [.. Sources().Where(file => ImportsOf(file) is var imports && !imports.SequenceEqual(imports
            .OrderBy(name => name != "System" && !name.StartsWith("System.", StringComparison.Ordinal))
            .ThenBy(name => name.Replace('.', '\0'), StringComparer.OrdinalIgnoreCase))).Select(Shown)];
        Assert.Empty(found);

        static string[] ImportsOf(string file) => [.. File.ReadLines(file)
            .TakeWhile(line => !line.StartsWith("namespace ", StringComparison.Ordinal)).Select(line => Import().Match(line)).Where(match => match.Success).Select(match => match.Groups[1].Value)];
    }

    [Fact]
    public void Every_log_line_has_its_fields_by_a_generated_method()
    {
        string[] found = [.. Sources().Where(file => Shown(file).StartsWith("src/", StringComparison.Ordinal))
            .SelectMany(file => File.ReadLines(file).Select((text, i) => (text, where: $"{Shown(file)}:{i + 1}")))
            .Where(line => LogCall().IsMatch(line.text)).Select(line => line.where)];
        Assert.Empty(found);
    }

    /// <summary>Operators filter and alert by event ID. Without an explicit one, the ID changes when the method is renamed.</summary>
    [Fact]
    public void Every_log_message_has_its_own_event_id()
    {
        (string File, string Id)[] messages = [.. Sources().Where(file => Shown(file).StartsWith("src/", StringComparison.Ordinal))
            .SelectMany(file => LogMessage().Matches(File.ReadAllText(file)).Select(match => (Shown(file), match.Groups["id"].Value)))];
        Assert.True(messages.Length > 100, $"Only {messages.Length} messages were found.");
        Assert.Empty(messages.Where(message => message.Id.Length == 0).Select(message => message.File));
        Assert.Empty(messages.CountBy(message => message.Id).Where(id => id.Value > 1).Select(id => id.Key));
    }

    /// <summary>
    /// A step that throws may be half done and must end the term, so every step must go through the one place that ensures this.
    /// </summary>
    [Fact]
    public void The_shell_of_a_primary_calls_it_only_when_an_internal_error_ends_its_term()
    {
        string[] shell = [.. Sources().Where(file => Shown(file).StartsWith("src/Grid.Silo/Shards/ShardGrain", StringComparison.Ordinal))];
        Assert.True(shell.Length > 5, $"Only {shell.Length} files of it were found.");
        string[] found = [.. shell.SelectMany(file => File.ReadLines(file).Select((text, i) => (text: WithoutComment(text), where: $"{Shown(file)}:{i + 1}")))
            .Where(line => StepOfPrimary().IsMatch(line.text)).Select(line => line.where)];
        Assert.Empty(found);
    }

    [Theory]
    [MemberData(nameof(Projects))]
    public void Each_layer_refers_only_to_those_that_it_may(string project)
    {
        XDocument file = XDocument.Load(Path.Combine(Root(), "src", project, $"{project}.csproj"));
        IEnumerable<string> references = file.Descendants("ProjectReference")
            .Where(static reference => reference.Attribute("ReferenceOutputAssembly")?.Value != "false")
            .Select(static reference => Path.GetFileNameWithoutExtension(reference.Attribute("Include")!.Value));
        Assert.True(Layers.TryGetValue(project, out string[]? allowed), $"{project} is missing among the projects on {Architecture}.");
        Assert.Empty(references.Except(allowed));
        if (PureLayers.Contains(project))
            Assert.DoesNotContain(file.Descendants("PackageReference"), reference => reference.Attribute("Include")!.Value.StartsWith("Microsoft.Orleans", StringComparison.Ordinal));
    }

    [Fact]
    public void The_silo_uses_its_optional_projects_in_one_folder()
    {
        string[] optional = ["Grid.Following", "Grid.Regions", "Grid.Resp"];
        IEnumerable<string> folders = Sources().Where(static file => Shown(file).StartsWith("src/Grid.Silo/", StringComparison.Ordinal))
            .Where(file => File.ReadLines(file).Any(line => optional.Any(WithoutComment(line).Contains)
                && line.StartsWith("using ", StringComparison.Ordinal)))
            .Select(static file => Shown(Path.GetDirectoryName(file)!));
        Assert.Equal(["src/Grid.Silo/Features"], folders.Distinct());
    }

    [Theory]
    [MemberData(nameof(Projects))]
    public void Each_project_has_a_page_of_its_own(string project) =>
        Assert.True(File.Exists(Path.Combine(Root(), "src", project, "README.md")), $"src/{project}/README.md is missing.");

    /// <summary>A reader expects to find <c>grid status</c> in <c>StatusCommand.cs</c>.</summary>
    [Fact]
    public void A_command_is_in_the_file_named_after_it()
    {
        IEnumerable<string> files = Sources()
            .Where(file => Shown(file).Split('/') is ["src", "Grid.Server" or "Grid.Standalone" or "Grid.Harness", ..])
            .Select(file => Path.GetFileName(file));
        Assert.Empty(GridCommand.Create().Subcommands.Select(command => $"{char.ToUpperInvariant(command.Name[0])}{command.Name[1..]}Command.cs").Except(files));
    }

    private static Dictionary<string, string[]> ReadLayers()
    {
        Dictionary<string, string[]> layers = [];
        foreach (Match row in Page.Read(Architecture).Lines.Select(line => ProjectRow().Match(line)).Where(match => match.Success))
            layers.Add(row.Groups["project"].Value, row.Groups["may"].Value is "all above" ? [.. layers.Keys] : [.. row.Groups["may"].Value.Split(", ").Select(name => $"Grid.{name}")]);
        return layers;
    }

    private static IEnumerable<string> Sources() =>
        Directory.EnumerateFiles(Path.Combine(Root(), "src"), "*.cs", SearchOption.AllDirectories)
            .Concat(Directory.EnumerateFiles(Path.Combine(Root(), "tests"), "*.cs", SearchOption.AllDirectories))
            .Where(file => !file.Contains($"{Path.DirectorySeparatorChar}obj{Path.DirectorySeparatorChar}") && !file.Contains($"{Path.DirectorySeparatorChar}bin{Path.DirectorySeparatorChar}"));

    private static string WithoutComment(string line)
    {
        int comment = line.IndexOf("//", StringComparison.Ordinal);
        return comment < 0 ? line : line[..comment];
    }

    private static string Shown(string file) => Path.GetRelativePath(Root(), file).Replace('\\', '/');

    private static string Root() => Path.GetFullPath(Path.Combine(Path.GetDirectoryName(OwnPath())!, "..", "..", ".."));

    private static string OwnPath([CallerFilePath] string path = "") => path;

    [GeneratedRegex(@"\bDateTime(Offset)?\.(Utc)?Now\b|\bStopwatch\b|\bTask\.(Delay|Run)\b|\bRandom\.Shared\b|\bnew Random\b|\bThread\.(Sleep|Start)\b|\bnew Thread\b|\bThreadPool\b|\bEnvironment\.TickCount(64)?\b|\bGuid\.NewGuid\b")]
    private static partial Regex Impure();

    [GeneratedRegex(@"\b(Directory\.CreateDirectory|File\.(Create|Write|Append|OpenWrite|Copy)\w*)\(" +
        @"|(\bFile\.Open\w*|new FileStream\w*|FileStream\w* \w+ = new)\b[^;]*FileMode\.(Create|OpenOrCreate|Append)")]
    private static partial Regex FileCreation();

    [GeneratedRegex(@"\.(Log(Trace|Debug|Information|Warning|Error|Critical)|Log)\((LogLevel|exception|\$?"")")]
    private static partial Regex LogCall();

    [GeneratedRegex(@"\[LoggerMessage\(\s*(EventId = (?<id>\d+))?")]
    private static partial Regex LogMessage();

    [GeneratedRegex(@"^\| \[(?<project>Grid\.[\w.]+)\]\([^)]*\) \|[^|]*\| (?<may>[^|]*) \|")]
    private static partial Regex ProjectRow();

    /// <summary>Matches a top-level partial type, whose braces are in the first column. Its nested types count toward it.</summary>
    [GeneratedRegex(@"(?ms)^(\w+ )*partial ((class|struct|record|interface) )+(?<name>\w+(<[^>]*>)?)[^;]*?^\{\r?\n(?<body>.*?)^\}")]
    private static partial Regex PartialType();

    [GeneratedRegex(@"(?m)^namespace ([\w.]+);")]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^using ([\w.]+);$")]
    private static partial Regex Import();

    [GeneratedRegex(@"\b_primary[?!]?\.(?!View)\w+\(")]
    private static partial Regex StepOfPrimary();

    [GeneratedRegex(@"\b(TODO|FIXME|HACK|XXX)\b")]
    private static partial Regex Postponed();
}
