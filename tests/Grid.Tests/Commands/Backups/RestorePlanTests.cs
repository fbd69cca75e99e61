using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Commands.Backups;
using Xunit;

namespace Grid.Tests.Commands.Backups;

public sealed class RestorePlanTests
{
    private static readonly TargetKeyspace[] Keyspaces =
    [
        new("plain", 1), new("unique", 1) { HasUniqueIndex = true }, new("rows", 0) { HasBackingStore = true }, new("grid-queue:q", 1),
        new("grid-locks", 1), new("orleans-directory", 1),
    ];

    [Theory]
    [InlineData(nameof(RestoreMode.Exact), "plain unique grid-queue:q", "", 1)]
    [InlineData(nameof(RestoreMode.Missing), "plain unique", "", 2)]
    [InlineData(nameof(RestoreMode.Overwrite), "plain unique grid-queue:q", "rows", 2)]
    public void The_intent_decides_how_each_keyspace_is_written(string mode, string closed, string online, int warnings)
    {
        RestorePlan plan = new(new RestoreSettings { Mode = Enum.Parse<RestoreMode>(mode) }, Keyspaces);
        Assert.Equal((closed, online, warnings), (NamesOf(plan.Closed), NamesOf(plan.Online), plan.Warnings.Count));
    }

    [Fact]
    public void Entries_need_an_intent_unless_they_are_from_an_unfinished_restore()
    {
        Assert.Contains("--exact", Assert.Throws<CommandException>(() => new RestorePlan(new RestoreSettings(), [Keyspaces[0]])).Message);
        Assert.Single(new RestorePlan(new RestoreSettings(), [Keyspaces[0] with { IsUnfinished = true }]).Closed);
    }

    private static string NamesOf(List<TargetKeyspace> keyspaces) => string.Join(' ', keyspaces.Select(static one => one.Name));
}
