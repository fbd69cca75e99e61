using System.CommandLine;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Server;

public sealed class AtSignTests
{
    [Fact]
    public void A_key_or_value_that_begins_with_an_at_sign_is_no_file_to_be_read()
    {
        StringWriter errors = new();
        Assert.True(CommandLines.TryParse(GridCommand.Create(), ["set", "@bob", "@alice"], errors, out ParseResult? parsed), errors.ToString());
        Assert.Equal(["set", "@bob", "@alice"], parsed.Tokens.Select(static token => token.Value));
    }
}
