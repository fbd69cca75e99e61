using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Server.Backups;

public sealed class UnchangedEntriesTests
{
    /// <summary>The persisted form, which must never change.</summary>
    private readonly Dictionary<string, string> _stored = new() { ["readable:a"] = "", ["readable:b"] = "", ["last-versions"] = "10,20" };

    [Fact]
    public void The_options_keep_their_format() =>
        Assert.Equal(_stored, UnchangedEntries.WithVersions(UnchangedEntries.CreateOptions(["a", "b"]), [10, 20]));

    [Fact]
    public void A_later_run_reveals_nothing_that_an_earlier_one_has_hidden()
    {
        Dictionary<string, string> later = UnchangedEntries.WithVersions(UnchangedEntries.Restrict(_stored, ["a", "c"]), [30, 40]);
        Assert.Null(UnchangedEntries.Of(later, "b"));
        Assert.Null(UnchangedEntries.Of(later, "c"));
        UnchangedEntries entries = UnchangedEntries.Of(later, "a")!;
        Assert.Equal((true, false, true), (entries.Contains(0, 10), entries.Contains(0, 11), entries.Contains(1, 11)));
    }
}
