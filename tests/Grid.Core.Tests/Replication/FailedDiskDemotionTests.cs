using Grid.Replication.Demotion;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the demotion of a silo whose disk returns errors.</summary>
public sealed class FailedDiskDemotionTests
{
    private readonly DemotionPolicy _policy = new("a", new PeerDelays(static () => 0));
    private long _nowMs;

    [Fact]
    public void Errors_demote_a_silo_even_after_a_join_or_a_sync_until_its_probation_ends()
    {
        Assert.False(Run(windows: 2, hasFailed: true));
        Assert.True(Run(windows: 1, hasFailed: true));
        Assert.Equal(DemotionCause.Disk, _policy.Report.Cause);
        Assert.True(Run(windows: 60, hasFailed: true));
        Assert.True(Run(windows: 5, hasFailed: false));
        Assert.False(Run(windows: 10, hasFailed: false));
    }

    [Fact]
    public void Brief_errors_do_not_add_up()
    {
        for (int time = 0; time < 5; time++)
            Assert.False(Run(windows: 2, hasFailed: true) || Run(windows: 1, hasFailed: false));
    }

    private bool Run(int windows, bool hasFailed)
    {
        DemotionInputs inputs = new()
        {
            IsAllowed = true,
            ThresholdMs = 50,
            ProbationMs = 10_000,
            GraceMs = 600_000,
            Peers = new Dictionary<string, SlownessReport> { ["b"] = default, ["c"] = default },
            IsSyncing = true,
            Disk = null,
            SuspendedAfterMs = null,
            HasFailedDisk = hasFailed,
        };
        for (int window = 0; window < windows; window++)
            _policy.EndWindow(inputs, _nowMs += DemotionPolicy.WindowMs);
        return _policy.Report.IsDemoted;
    }
}
