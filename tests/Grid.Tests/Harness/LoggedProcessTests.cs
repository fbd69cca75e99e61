using Grid.Harness.Processes;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Harness;

public sealed class LoggedProcessTests
{
    [Fact]
    public void A_missing_program_is_named()
    {
        using StringWriter log = new();
        CommandException missing = Assert.Throws<CommandException>(() => LoggedProcess.Start(["/no/such/redis-server"], log));
        Assert.Equal(ExitCode.Failed, missing.ExitCode);
        Assert.Contains("/no/such/redis-server", missing.Message, StringComparison.Ordinal);
    }
}
