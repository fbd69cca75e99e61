using System.CommandLine;
using System.Security.Cryptography;
using System.Text;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>Checks that a list of arguments accepts every word that it accepted in the previous release.</summary>
public sealed class ReservedWordTests
{
    private const string Connection = "--cluster --config --gateway --timeout --verbose -g";

    [Fact]
    public void The_reserved_words_never_change()
    {
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(string.Join(' ', ReservedWords.All)));
        Assert.Equal("935f6eb74ac7f405", Convert.ToHexStringLower(hash, 0, 8));
    }

    [Theory]
    [InlineData("del key")]
    [InlineData("store discard orders key")]
    [InlineData("store evict orders key")]
    [InlineData("index create member")]
    [InlineData("drop silo")]
    public void A_later_option_of_another_command_is_an_argument(string line)
    {
        string[] later = [.. AllCommands(CommandTree.Create()).SelectMany(OptionsOf).Except(ReservedWords.All).Where(IsLong)];

        Assert.Contains("--if-waiting", later);
        Assert.All(later, word => Assert.True(IsValid(CommandTree.Create(), $"{line} {word}")));
    }

    [Fact]
    public void A_word_that_resembles_a_later_option_of_the_same_command_is_an_argument()
    {
        RootCommand root = CommandTree.Create();
        root.Subcommands.Single(static command => command.Name == "del").Add(new Option<bool>("--quarantine"));

        Assert.True(IsValid(root, "del key --quarantined"));
    }

    /// <summary>The parser would take a key for a new option. Offer the new behavior as another command.</summary>
    [Fact]
    public void A_command_with_a_list_of_keys_has_no_later_option()
    {
        RootCommand root = CommandTree.Create();
        IEnumerable<string> commands = AllCommands(root)
            .Where(static command => command.Arguments.Any(static list => list is { Name: "KEY", Arity.MaximumNumberOfValues: > 1 }))
            .Select(static command => $"{command.Name}: {string.Join(' ', OptionsOf(command).Except(Connection.Split(' ')))}");

        Assert.Equal(["del: --json --key-hex --keyspace -k", "discard: --key-hex", "evict: --key-hex"], commands);
        Assert.Equal(["--help"], AllCommands(root).SelectMany(static command => command.Options)
            .Where(static option => option.Recursive).Select(static option => option.Name));
    }

    private static bool IsLong(string option) => option.StartsWith("--", StringComparison.Ordinal);

    private static bool IsValid(RootCommand root, string line) => CommandLines.TryParse(root, line.Split(' '), TextWriter.Null, out _);

    private static IEnumerable<Command> AllCommands(Command command) => command.Subcommands.SelectMany(AllCommands).Prepend(command);

    private static IEnumerable<string> OptionsOf(Command command) =>
        command.Options.SelectMany(static option => option.Aliases.Append(option.Name)).Order(StringComparer.Ordinal);
}
