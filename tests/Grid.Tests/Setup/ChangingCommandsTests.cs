using System.CommandLine;
using Grid.Client;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests which failures of the <c>grid</c> command report an unknown outcome.</summary>
public sealed class ChangingCommandsTests
{
    [Fact]
    public void Every_changing_command_reports_a_lost_response_or_an_interruption() => Assert.All(ChangingCommands.Checks.Keys, static path =>
    {
        foreach (Exception failure in (Exception[])[new TimeoutException(), new SiloUnavailableException(), new OperationCanceledException()])
            Assert.Contains("may have taken effect", ChangingCommands.DescribeOutcome(Find(path), failure), StringComparison.Ordinal);
    });

    [Fact]
    public void Reads_and_rejected_changes_leave_nothing_unknown()
    {
        Assert.Empty(ChangingCommands.DescribeOutcome(Find("user list"), new TimeoutException()));
        Assert.Empty(ChangingCommands.DescribeOutcome(Find("set"), new GridUnavailableException("No primary.")));
        Assert.NotEmpty(ChangingCommands.DescribeOutcome(Find("index create"), new GridUnavailableException("No primary.")));
    }

    private static Command Find(string path) =>
        path.Split(' ').Aggregate((Command)GridCommand.Create(), static (parent, name) => parent.Subcommands.Single(one => one.Name == name));
}
