using Grid.Server;
using Grid.Server.Configuration;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>Tests the errors for commands such as <c>grid import "$FILE"</c> when the variable is not set.</summary>
public sealed class GivenPathTests
{
    [Fact]
    public async Task An_empty_path_is_reported_with_the_argument_name()
    {
        Expect("--config is empty", Assert.Throws<CommandException>(static () => ServerConfiguration.Load("", new Dictionary<string, string?>())));
        Expect("FILE is empty", Assert.Throws<CommandException>(static () => ExportTarget.Find("")));
        Expect("FILE is empty", await Assert.ThrowsAsync<CommandException>(static () => ImportSource.FindAsync("", baseOnly: false, TestContext.Current.CancellationToken)));
    }

    private static void Expect(string message, CommandException refused)
    {
        Assert.StartsWith(message, refused.Message, StringComparison.Ordinal);
        Assert.Equal(ExitCode.Usage, refused.ExitCode);
    }
}
