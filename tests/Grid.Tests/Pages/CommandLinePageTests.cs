using System.CommandLine;
using System.Globalization;
using System.Text.RegularExpressions;
using Grid.Server.Commands;
using Grid.Tests.Replication.Rigs;
using Grid.Tests.Server;
using Xunit;

namespace Grid.Tests.Pages;

/// <summary>Generates the manual's reference of the <c>grid</c> commands from their help texts, and checks that it is current.</summary>
public sealed partial class CommandLinePageTests
{
    private const string PagePath = "src/docs/reference/command-line.md";
    private const string Marker = "<!-- The rest of this page is generated from the help texts by CommandLinePageTests. -->";

    /// <summary>The options that connect a command to a cluster, which the page lists once.</summary>
    private static readonly string[] ConnectionRows = CreateConnectionRows();

    /// <summary>The options that many commands share, which the page also describes once.</summary>
    private static readonly string[] CommonRows = CreateCommonRows(
        "--json", "--keyspace", "--key-hex", "--config", "--set", "--embedded", "--directory", "--wait", "--days", "--stream", "--of",
        "--per-shard", "--allow-incomplete", "--concurrency", "--durability", "--entries-only");

    [Fact]
    public void The_page_has_every_command_and_option()
    {
        string[] lines = Page.Read(PagePath).Lines;
        string[] handwritten = lines[..(Array.IndexOf(lines, Marker) + 1)];
        Assert.NotEmpty(handwritten);
        string[] expected = [.. handwritten, .. Generate()];
        if (Environment.GetEnvironmentVariable(Transcript.WriteVariable) is not null)
            File.WriteAllLines(Path.Combine(Page.Root, PagePath), expected);

        bool isCurrent = expected.SequenceEqual(Page.Read(PagePath).Lines);
        Assert.True(isCurrent, $"{PagePath} is out of date. Run this test with {Transcript.WriteVariable}=1.");
    }

    private static IEnumerable<string> Generate() =>
    [
        "",
        "## Connection options",
        .. Table(ConnectionRows),
        "",
        "## Common options",
        .. Table(CommonRows),
        "",
        "## Commands",
        .. CommandTree.Create().Subcommands.SelectMany(static command => Section(command, "grid")),
    ];

    private static IEnumerable<string> Section(Command command, string parent)
    {
        if (command.Hidden)
            return [];

        string name = $"{parent} {command.Name}";
        List<string> rows = [.. OptionRows(command)];
        List<string> lines = ["", $"### `{name}`", "", Escape(command.Description)];

        Argument[] described = [.. command.Arguments.Where(NeedsRow)];
        if (described.Length < command.Arguments.Count)
            lines[^1] += $" Arguments: `{string.Join(' ', command.Arguments.Select(Usage))}`.";

        // A command that has its own default for one of these options keeps that row.
        bool connects = ConnectionRows.Count(rows.Contains) >= ConnectionRows.Length - 1;
        if (connects)
            rows.RemoveAll(ConnectionRows.Contains);

        // Only contributors run these commands, so the page leaves the descriptions of their options to the help texts.
        bool isForContributors = parent == "grid bench" || name.StartsWith("grid chaos", StringComparison.Ordinal);
        string[] named = [.. rows.Where(row => isForContributors || CommonRows.Contains(row))];
        List<string> names = [.. named.Select(static row => $"`{FirstName().Match(row).Value}`")];
        if (connects)
            names.Add("[connection](#connection-options)");
        if (names.Count > 0)
            lines[^1] += $" [Options](#{(isForContributors ? "benchmarks" : "common-options")}): {string.Join(", ", names)}.";

        lines.AddRange(Table([.. described.Select(Row), .. rows.Except(named)]));
        return [.. lines, .. command.Subcommands.SelectMany(inner => Section(inner, name))];
    }

    /// <summary>A description such as "The key." only repeats the argument's name.</summary>
    private static bool NeedsRow(Argument argument) => argument.HasDefaultValue || !ShortPhrase().IsMatch(argument.Description ?? "");

    /// <summary>Returns the most frequent description of each option. A command with another one keeps its own row.</summary>
    private static string[] CreateCommonRows(params string[] names)
    {
        ILookup<string, string> rows = OptionsBelow(CommandTree.Create())
            .Where(static option => !ConnectionRows.Contains(Row(option)))
            .ToLookup(static option => option.Name, Row);
        return [.. names.Select(name => rows[name].GroupBy(static row => row).MaxBy(static equal => equal.Count())!.Key)];

        static IEnumerable<Option> OptionsBelow(Command command) => command.Options.Concat(command.Subcommands.SelectMany(OptionsBelow));
    }

    private static string[] CreateConnectionRows()
    {
        Command command = new("any");
        new ConnectOptions().AddTo(command);
        return [.. OptionRows(command)];
    }

    private static IEnumerable<string> Table(string[] rows) =>
        rows.Length == 0 ? [] : ["", "| Parameter | Description |", "| --- | --- |", .. rows];

    private static IEnumerable<string> OptionRows(Command command) => command.Options.Where(static option => !option.Hidden).Select(Row);

    private static string Row(Argument argument) =>
        Row([Usage(argument)], argument.Description, argument.HasDefaultValue ? argument.GetDefaultValue() : null);

    private static string Usage(Argument argument)
    {
        string usage = argument.Arity.MaximumNumberOfValues > 1 ? $"{argument.Name}..." : argument.Name;
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{usage}]" : usage;
    }

    private static string Row(Option option)
    {
        string[] names = [$"{option.Name} {ValueName(option)}".TrimEnd(), .. option.Aliases];
        return Row(names, option.Description, option.HasDefaultValue ? option.GetDefaultValue() : null);
    }

    private static string Row(string[] names, string? description, object? defaultValue)
    {
        string usage = string.Join(", ", names.Select(static name => $"`{name.Replace("|", @"\|", StringComparison.Ordinal)}`"));
        string value = defaultValue switch
        {
            null or false or long.MaxValue => "",
            Array items => string.Join(',', items.Cast<object>()),
            _ => Convert.ToString(defaultValue, CultureInfo.InvariantCulture)!,
        };
        return $"| {usage} | {Escape(description)}{(value.Length == 0 ? "" : $" Default: `{value}`.")} |";
    }

    private static string ValueName(Option option)
    {
        Type type = Nullable.GetUnderlyingType(option.ValueType) ?? option.ValueType.GetElementType() ?? option.ValueType;
        if (type == typeof(bool))
            return "";
        return option.HelpName ?? (type.IsEnum ? string.Join('|', Enum.GetNames(type)) : "VALUE");
    }

    /// <summary>Turns plain text into one line of Markdown.</summary>
    private static string Escape(string? text) => Markup().Replace((text ?? "").ReplaceLineEndings(" "), @"\$0");

    [GeneratedRegex(@"[\\|*<\[]")]
    private static partial Regex Markup();

    [GeneratedRegex(@"(?<=`)[^` ]+")]
    private static partial Regex FirstName();

    [GeneratedRegex(@"^The (?!.* or )[\w' ]{1,35}\.$")]
    private static partial Regex ShortPhrase();
}
