using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Replica;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests how and when a replica reports its disk state to the primary.</summary>
public sealed class ReplicaPersistedTests
{
    private readonly ReplicaRig _rig = new ReplicaRig().Attach();

    public ReplicaPersistedTests()
    {
        _rig.Load(snapshot: 5, baseOffset: 3);
        Assert.Equal(ReplicaPhase.Following, _rig.Core.Phase);
    }

    [Fact]
    public void A_copy_without_a_disk_reports_that_in_each_acknowledgement()
    {
        _rig.Mutations(4, 1);
        Assert.Equal(-1, _rig.Acknowledgements[^1].Persisted);
    }

    [Fact]
    public void An_awaited_write_is_flushed_immediately_and_acknowledged_again()
    {
        _rig.Persisted(3);
        _rig.MutationsToPersist(4, 2);
        Assert.Equal((1, 5L, 3L), (_rig.PersistsAsked, _rig.Acknowledgements[^1].Offset, _rig.Acknowledgements[^1].Persisted));
        int acknowledged = _rig.Acknowledgements.Count;
        _rig.Persisted(4);
        _rig.Persisted(5);
        _rig.Persisted(5);
        Assert.Equal([4, 5], _rig.Acknowledgements.Skip(acknowledged).Select(reported => reported.Persisted));
    }

    [Fact]
    public void An_unawaited_flush_sends_no_extra_acknowledgement()
    {
        _rig.Persisted(3);
        _rig.Mutations(4, 1);
        int acknowledged = _rig.Acknowledgements.Count;
        _rig.Persisted(4);
        Assert.Equal((0, acknowledged), (_rig.PersistsAsked, _rig.Acknowledgements.Count));
        _rig.Heartbeat(committed: 4);
        Assert.Equal(4, _rig.Acknowledgements[^1].Persisted);
    }

    [Fact]
    public void A_truncated_tail_is_removed_from_disk()
    {
        _rig.Mutations(4, 3);
        _rig.Persisted(6);
        _rig.Core.OnNewEpoch(2, _rig.Now);
        _rig.Epoch = 2;
        _rig.Accept().Continue(4);
        Assert.Equal(4, _rig.Core.Copy.Persisted);
        Assert.Equal(4, _rig.Acknowledgements[^1].Persisted);
    }
}
