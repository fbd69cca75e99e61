using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Backups;
using Grid.Server.Restores;
using Xunit;

namespace Grid.Tests.Server.Backups;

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

    [Theory]
    [InlineData("entity-cache")]
    [InlineData("grid-locks")]
    [InlineData("orleans-directory")]
    public void The_keyspace_of_a_feature_is_restored_if_it_is_named_and_is_reported_otherwise(string name)
    {
        TargetKeyspace[] saved = [new(name, 0) { Saved = new EntrySizes(1, 1) }];
        RestorePlan plan = new(new RestoreSettings(), saved);
        Assert.Equal([name], plan.Skipped);
        Assert.Contains($"--keyspace {name}", Assert.Single(plan.Warnings));
        Assert.Single(new RestorePlan(new RestoreSettings { Keyspaces = new HashSet<string> { name } }, saved).Closed);
        Assert.Single(new RestorePlan(new RestoreSettings { Names = new Dictionary<string, string> { ["old"] = name } }, saved).Closed);
    }

    [Theory]
    [InlineData(nameof(RestoreMode.Exact), "")]
    [InlineData(nameof(RestoreMode.Overwrite), "plain unique")]
    public void Only_an_overwrite_keeps_used_keyspaces_readable(string mode, string readable)
    {
        RestorePlan plan = new(new RestoreSettings { Mode = Enum.Parse<RestoreMode>(mode) }, [.. Keyspaces, new("empty", 0)]);
        Assert.Equal(readable, string.Join(' ', plan.Readable));
    }

    [Theory]
    [InlineData(nameof(RestoreMode.Exact), 100, 10, false, true)]
    [InlineData(nameof(RestoreMode.Exact), 101, 10, false, false)]
    [InlineData(nameof(RestoreMode.Exact), 900, 10, true, true)]
    [InlineData(nameof(RestoreMode.Exact), 900, 51, true, false)]
    [InlineData(nameof(RestoreMode.Missing), 110, 10, false, true)]
    [InlineData(nameof(RestoreMode.Missing), 111, 10, false, false)]
    public void Only_entries_that_cannot_fit_are_refused(string mode, long bytes, long largest, bool evicts, bool fits)
    {
        TargetKeyspace keyspace = new("plain", 1) { Saved = new EntrySizes(bytes, largest), Evicts = evicts };
        RestoreCapacity capacity = new(Bytes: 100, SiloBytes: 50);
        Assert.Equal(!fits, Record.Exception(() => capacity.Demand([keyspace], Enum.Parse<RestoreMode>(mode))) is CommandException);
    }

    private static string NamesOf(List<TargetKeyspace> keyspaces) => string.Join(' ', keyspaces.Select(static one => one.Name));
}
