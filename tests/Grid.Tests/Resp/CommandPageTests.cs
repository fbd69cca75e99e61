using Grid.Resp.Sessions;
using Grid.Tests.Pages;
using Grid.Tests.Replication.Rigs;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Keeps the manual's tables of Redis commands current. The differences are written by hand, and the rest is generated.</summary>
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
        Dictionary<string, string> differences = lines[first..].TakeWhile(static row => row.Length > 0)
            .Select(static row => row.Split('|', StringSplitOptions.TrimEntries))
            .ToDictionary(static cells => cells[1].Trim('`'), static cells => cells[^2]);
        ILookup<bool, RespCommand> commands = Table.All.SelectMany(static command => command.Subcommands.Prepend(command))
            .Where(static command => command is not { Spec: null, Handler: null, AsyncHandler: null, Router: null })
            .Where(static command => !command.Name.EndsWith(" HELP", StringComparison.Ordinal))
            .ToLookup(command => differences.ContainsKey(command.Name));
        string[] rows =
        [
            .. commands[true].Select(command => Row($"`{command.Name}`", PermissionsOf(command), differences[command.Name])),
            "",
            "| Permissions | Commands without further differences |",
            "| --- | --- |",
            .. commands[false].GroupBy(PermissionsOf, static command => $"`{command.Name}`")
                .Select(static names => Row(names.Key, string.Join(", ", names))),
        ];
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

    private static string Row(params string[] cells) => $"| {string.Join(" | ", cells)} |".Replace("  |", " |", StringComparison.Ordinal);

    private static string PermissionsOf(RespCommand command) =>
        $"{command.Spec?.Access as object ?? command.Permissions}".Replace("None", "", StringComparison.Ordinal).ToLowerInvariant();
}
