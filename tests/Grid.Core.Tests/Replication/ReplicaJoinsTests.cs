using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests when commits wait for a replica outside the in-sync set. The simulation shows that such a replica joins.</summary>
public sealed class ReplicaJoinsTests
{
    private readonly PrimaryRig _rig = new(new PrimaryOptions { ReplicaTimeoutMs = 3000 });

    public ReplicaJoinsTests() => _rig.Attach("b");

    [Fact]
    public void Commits_wait_only_once_the_lag_has_stopped_shrinking()
    {
        AcknowledgeAfter(0, 800, 400, 200);
        Assert.True(_rig.Core.CommitsAlone);
        AcknowledgeAfter(200);
        Assert.False(_rig.Core.CommitsAlone);
        Assert.Null(_rig.Writing);
        AcknowledgeAfter(200);
        Assert.True(_rig.Writing?.Names(_rig.CopyOn("b")));
    }

    [Fact]
    public void Commits_do_not_wait_for_a_replica_that_is_far_behind()
    {
        AcknowledgeAfter(0, 2000, 2000, 2000);
        Assert.False(_rig.Do(Op.Set("k")).IsWaiting);
    }

    [Theory]
    [InlineData(true, 50)]
    [InlineData(false, 1600)]
    public void The_wait_ends_if_the_replica_dies_or_stalls(bool dies, int afterMs)
    {
        AcknowledgeAfter(0, 100, 100);
        Ticket write = _rig.Do(Op.Set("k"));
        Assert.True(write.IsWaiting);
        if (dies)
            _rig.SilosAre("a");
        _rig.Wait(afterMs);
        Assert.False(write.IsWaiting);
    }

    [Theory]
    [InlineData(100, LinkPhase.Online)]
    [InlineData(2 << 20, LinkPhase.Waiting)]
    public void A_resync_that_times_out_on_a_large_value_is_retried_with_a_snapshot(int valueBytes, LinkPhase retry)
    {
        _rig.Do(Op.Set("k"));
        long before = _rig.Core.LogEnd;
        _rig.Do(Op.Set("k", new string('v', valueBytes)));
        foreach (LinkPhase expected in (LinkPhase[])[LinkPhase.Online, retry])
        {
            _rig.Attach("b", ReplicaCapabilities.None, request => request with { LogEnd = before, Applied = before });
            Assert.Equal(expected, _rig.Core.Links.Single().Phase);
        }

        Assert.Equal(retry == LinkPhase.Waiting, _rig.Events.Exists(static happened => happened.What == PrimaryEvent.SyncFailed));
    }

    /// <summary>Acknowledges the end of the log after each delay, during which another write arrives.</summary>
    private void AcknowledgeAfter(params int[] delaysMs)
    {
        foreach (int delayMs in delaysMs)
        {
            long end = _rig.Core.LogEnd;
            _rig.Do(Op.Set("k"));
            _rig.Wait(delayMs);
            _rig.Acknowledge("b", end);
        }
    }
}
