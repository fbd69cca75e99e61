using System.CommandLine;
using System.Text;
using Grid.Server;
using Grid.Server.Formatting;
using Xunit;

namespace Grid.Tests.Server;

public sealed class RawArgumentsTests
{
    [Theory]
    [InlineData("grid\0get\0caf\u00E9\0", "caf\uFFFD", "636166e9")]
    [InlineData("grid\0get\0caf\u00E8\0caf\u00E9\0", "caf\uFFFD", "636166e9")]
    [InlineData("grid\0scan\0--prefix=\u00FF\u00FE\0", "\uFFFD\uFFFD", "fffe")]
    [InlineData("grid\0get\0caf\u00C3\u00A9\0", "caf\uFFFD", null)]
    public void Bytes_that_are_no_text_are_found_behind_what_became_of_them(string commandLine, string text, string? expected) =>
        Assert.Equal(expected, RawArguments.Find(Encoding.Latin1.GetBytes(commandLine), text) is { } bytes ? Convert.ToHexStringLower(bytes) : null);

    [Fact]
    public void A_literal_replacement_character_is_preserved() =>
        Assert.Null(RawArguments.Find(Encoding.UTF8.GetBytes("grid\0get\0caf\uFFFD\0"), "caf\uFFFD"));

    [Fact]
    public void An_argument_that_begins_with_an_at_sign_is_text()
    {
        ParseResult parsed = GridCommand.Create().Parse(["set", "@bob", "@alice"], CommandLines.Parsing);
        Assert.Empty(parsed.Errors);
        Assert.Equal(["set", "@bob", "@alice"], parsed.Tokens.Select(static token => token.Value));
    }
}
