using Grid.Server.Restores;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>The states in these tests are persisted, so they must never change.</summary>
public sealed class InitialRestoreTests
{
    private const string Started = """{"source":"s3://backups/grid","backup":7,"at":"2027-03-01T14:30:00+00:00"}""";

    [Theory]
    [InlineData("pending", false, true, nameof(RemainingRestore.Everything))]
    [InlineData(Started, true, true, nameof(RemainingRestore.Everything))]
    [InlineData(Started, false, true, nameof(RemainingRestore.Definitions))]
    [InlineData("done", false, false, nameof(RemainingRestore.Nothing))]
    [InlineData("done", true, true, nameof(RemainingRestore.Nothing))]
    [InlineData(null, false, true, nameof(RemainingRestore.Nothing))]
    [InlineData(null, true, true, nameof(RemainingRestore.Everything))]
    [InlineData(null, false, false, nameof(RemainingRestore.Everything))]
    public void Entries_are_never_written_after_their_keyspaces_have_opened(string? state, bool isClosed, bool isUsed, string remaining) =>
        Assert.Equal(remaining, InitialRestore.Decide(state, isClosed, isUsed).ToString());

    [Fact]
    public void A_started_restore_keeps_its_format()
    {
        StartedRestore started = new("s3://backups/grid", 7, new DateTimeOffset(2027, 3, 1, 14, 30, 0, TimeSpan.Zero));
        Assert.Equal(Started, started.ToJson());
        Assert.Equal(started, StartedRestore.Parse(Started));
    }
}
