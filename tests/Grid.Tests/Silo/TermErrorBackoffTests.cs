using Grid.Node.Copies;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the backoff of a copy whose terms end with internal errors.</summary>
public sealed class TermErrorBackoffTests
{
    [Fact]
    public void The_first_one_costs_next_to_nothing_and_many_leave_epochs_for_years()
    {
        TermErrorBackoff errorBackoff = new();
        Assert.Equal(0, errorBackoff.NextTermAtMs);
        long nowMs = 1000;
        errorBackoff.Note(nowMs);
        Assert.Equal(nowMs + 100, errorBackoff.NextTermAtMs);
        int terms = 0;
        for (long day = nowMs + (24 * 3600 * 1000); nowMs < day; terms++)
            errorBackoff.Note(nowMs = errorBackoff.NextTermAtMs);
        Assert.InRange(terms, 2000, 3000);

        errorBackoff.Note(nowMs + (3600 * 1000));
        Assert.Equal(nowMs + (3600 * 1000) + 100, errorBackoff.NextTermAtMs);
    }
}
