using System.CommandLine;
using System.Text.RegularExpressions;
using Grid.Cluster.Tests.Server;
using Grid.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>Checks that the documented commands and routes of the previous release still work.</summary>
[Collection(FewProcesses.Name)]
public sealed partial class RecordedInterfaceTests
{
    private const string Indent = "    ";

    private static string Folder => Path.Combine(ConfigurationPagesTests.Root(), "tests", "Grid.Cluster.Tests", "Upgrades", "Recordings");

    /// <summary>A recording has requests for <see cref="InterfaceSession"/>, each followed by its indented results.</summary>
    [Fact]
    public async Task The_commands_and_routes_of_the_previous_release_have_its_results()
    {
        string recording = Path.Combine(Folder, $"{PreviousRelease.Version}.txt");
        if (Environment.GetEnvironmentVariable("GRID_WRITE_RECORDING") == "1")
            await RecordAsync(recording);

        await using InterfaceSession session = await InterfaceSession.StartAsync(GridBinary.Path);
        List<string> failures = [];
        foreach ((string request, string[] results) in Read(recording))
        {
            Assert.NotEmpty(results);
            ObservedResult result = await session.RunAsync(request);
            if (results.Where(recorded => !result.Satisfies(recorded)).ToArray() is [_, ..] missing)
                failures.Add($"{request}\nMissing: {string.Join("; ", missing)}\n{result.Text}");
        }

        Assert.True(failures.Count == 0, string.Join("\n\n", failures));
    }

    /// <summary>This includes the commands that need other servers or hosts, which a recording can't have.</summary>
    [Fact]
    public async Task Every_command_line_of_the_previous_manual_is_still_valid()
    {
        string manual = await PreviousRelease.ReadPagesAsync("*.md");
        string[] lines = [.. CommandLine().Matches(manual).Select(static match => match.Groups[1].Value)];
        RootCommand root = CommandTree.Create();

        Assert.NotEmpty(lines);
        Assert.All(lines, line => Assert.Empty(root.Parse(line).Errors));
    }

    [Fact]
    public async Task Every_command_and_option_of_the_previous_reference_still_exists()
    {
        string[] sections = (await PreviousRelease.ReadPagesAsync("src/docs/reference/command-line.md")).Split("\n### `grid ")[1..];
        Command root = CommandTree.Create();

        Assert.NotEmpty(sections);
        Assert.All(sections, section =>
        {
            string[] path = section.Split('`')[0].Split(' ');
            Command command = path.Aggregate(root, static (parent, name) => parent.Subcommands.Single(inner => inner.Name == name));
            IEnumerable<string> current = command.Options.SelectMany(static option => option.Aliases.Append(option.Name));
            Assert.Empty(OptionName().Matches(section).Select(static match => match.Groups[1].Value).Except(current));
        });
    }

    private static IEnumerable<(string Request, string[] Results)> Read(string file) =>
        from step in File.ReadAllText(file).ReplaceLineEndings("\n").TrimEnd().Split("\n\n")
        let lines = step.Split($"\n{Indent}")
        select (lines[0], lines[1..]);

    private static async Task RecordAsync(string file)
    {
        await using InterfaceSession session = await InterfaceSession.StartAsync((await PreviousRelease.GetAsync()).Server);
        List<string> steps = [];
        foreach ((string request, _) in Read(file))
            steps.Add(string.Join($"\n{Indent}", (await session.RunAsync(request)).Lines.Prepend(request)));
        await File.WriteAllTextAsync(file, string.Join("\n\n", steps) + '\n', TestContext.Current.CancellationToken);
    }

    [GeneratedRegex(@"^ *(?:\$ )?grid ([a-z](?:(?! [#&|><\\]).)*)", RegexOptions.Multiline)]
    private static partial Regex CommandLine();

    [GeneratedRegex(@"(?:^\| |`, |\): )`(-[\w-]+)", RegexOptions.Multiline)]
    private static partial Regex OptionName();
}
