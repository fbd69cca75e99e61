using Grid.Resp.Sessions;
using Grid.Tests.Pages;
using Grid.Tests.Replication.Rigs;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Keeps the manual's table of Redis commands current. Its last column is written by hand, and the rest is generated.</summary>
public sealed class CommandPageTests : IDisposable
{
    private const string Path = "src/docs/reference/redis-commands.md";
    private const string Header = "| Command | Permissions | Differences from Redis 7.4 |";

    private readonly RespRig _rig = new();

    private RespCommandTable Table => _rig.Server.Commands;

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void The_table_lists_every_command()
    {
        string file = System.IO.Path.Combine(Page.Root, Path);
        string[] lines = File.ReadAllLines(file);
        int first = Array.IndexOf(lines, Header) + 2;
        Dictionary<string, string> differences = lines[first..].Select(static row => row.Split('|', StringSplitOptions.TrimEntries))
            .ToDictionary(static cells => cells[1].Trim('`'), static cells => cells[^2]);
        string[] rows = [.. Table.All.SelectMany(static command => command.Subcommands.Prepend(command))
            .Where(static command => command is not { Spec: null, Handler: null, AsyncHandler: null, Router: null })
            .Where(static command => !command.Name.EndsWith(" HELP", StringComparison.Ordinal))
            .Select(command => $"| `{command.Name}` | {PermissionsOf(command)} | {differences.GetValueOrDefault(command.Name)} |")
            .Select(static row => row.Replace("  |", " |", StringComparison.Ordinal))];
        if (Environment.GetEnvironmentVariable(Transcript.WriteVariable) is not null)
            File.WriteAllLines(file, lines = [.. lines[..first], .. rows]);
        Assert.True(rows.SequenceEqual(lines.Skip(first)), $"{Path} is out of date. Run this test with {Transcript.WriteVariable}=1.");
    }

    [Fact]
    public void The_commands_listed_as_missing_are_missing()
    {
        string[] missing = [.. Page.Read(Path).Lines.SkipWhile(static line => line != "## Missing commands").TakeWhile(static line => line != "## Commands")
            .SelectMany(static line => line.Split('`').Where(static (word, index) => index % 2 == 1 && word.All(char.IsAsciiLetterUpper)))];
        Assert.NotEmpty(missing);
        Assert.DoesNotContain(missing, name => Table.Find(System.Text.Encoding.ASCII.GetBytes(name)) is not null);
    }

    private static string PermissionsOf(RespCommand command) =>
        $"{command.Spec?.Access as object ?? command.Permissions}".Replace("None", "", StringComparison.Ordinal).ToLowerInvariant();
}
