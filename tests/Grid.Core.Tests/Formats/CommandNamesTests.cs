using System.Text;
using Grid.Commands;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Core.Tests.Formats;

public sealed class CommandNamesTests
{
    private static readonly string[] Names = [.. CommandTable.Standard.All.Select(static command => command.Name)];

    [Fact]
    public void Names_and_their_variations_are_found_as_in_a_dictionary()
    {
        CommandNames<string> table = new(Names, static name => name);
        Dictionary<string, string> expected = Names.ToDictionary(static name => name, StringComparer.OrdinalIgnoreCase);
        foreach (string name in Names.SelectMany(Variations))
            Assert.Equal(expected.GetValueOrDefault(name), table.Find(Encoding.Latin1.GetBytes(name)));
    }

    [Fact]
    public void A_repeated_name_is_rejected() =>
        Assert.Throws<ArgumentException>(static () => new CommandNames<string>(["GET", "SET", "get"], static name => name));

    /// <summary>Returns the name in both cases, its prefixes, and the name with one bit changed. One of those bits changes a letter's case.</summary>
    private static IEnumerable<string> Variations(string name) =>
    [
        name, name.ToLowerInvariant(), $"{name}\0",
        .. Enumerable.Range(0, name.Length).Select(length => name[..length]),
        .. Enumerable.Range(0, 8 * name.Length).Select(bit => $"{name[..(bit / 8)]}{(char)(name[bit / 8] ^ (1 << (bit % 8)))}{name[((bit / 8) + 1)..]}"),
    ];
}
