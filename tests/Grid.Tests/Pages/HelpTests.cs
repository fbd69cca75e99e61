using System.CommandLine;
using Grid.Server;
using Grid.Server.Help;
using Grid.Tests.Server;
using Xunit;

namespace Grid.Tests.Pages;

/// <summary>Checks the output of <c>--help</c>.</summary>
public sealed class HelpTests
{
    private readonly RootCommand _root = CommandTree.Create();

    [Fact]
    public void The_first_help_has_one_short_line_for_each_command()
    {
        string[] lines = HelpOf([]).Split(Environment.NewLine);

        Assert.Equal(
            _root.Subcommands.Where(static command => !command.Hidden).Select(static command => command.Name).Order(),
            lines.Where(static line => line.StartsWith(' ')).Select(static line => line.Split(' ')[2]).Order());
        Assert.DoesNotContain(lines, static line => line.Length > 80);
    }

    [Fact]
    public void The_help_of_every_command_has_an_example() => Assert.All(
        DescendantsOf(_root).Select(ChangingCommands.PathOf),
        path => Assert.Contains($"Examples:{Environment.NewLine}  grid {path}", HelpOf(path.Split(' ')), StringComparison.Ordinal));

    [Fact]
    public void Every_example_is_valid() => Assert.All(CommandExamples.All, example => Assert.Empty(_root.Parse(example).Errors));

    [Fact]
    public void A_placeholder_names_the_kind_of_value() => Assert.Contains("--many <NUMBER>", HelpOf(["bench"]), StringComparison.Ordinal);

    [Fact]
    public void The_usage_line_names_grid_in_any_program() =>
        Assert.Contains("  grid chaos measure [options]", HelpOf(["chaos", "measure"]), StringComparison.Ordinal);

    private static IEnumerable<Command> DescendantsOf(Command command) =>
        command.Subcommands.Where(static inner => !inner.Hidden).SelectMany(static inner => DescendantsOf(inner).Prepend(inner));

    private string HelpOf(string[] command)
    {
        using StringWriter output = new();
        Assert.True(CommandLines.TryParse(_root, [.. command, "--help"], output, out ParseResult? parsed), output.ToString());
        Assert.Equal(ExitCode.Done, parsed.Invoke(new InvocationConfiguration { Output = output }));
        return output.ToString();
    }
}
