using Grid.Client.Contracts.Operator;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the reports about primaries that operators see.</summary>
public sealed class PrimaryReportsTests : IDisposable
{
    private readonly ShardServices _services = new();

    public void Dispose() => _services.Dispose();

    [Fact]
    public void An_in_sync_set_lists_its_members_and_warns_while_it_is_too_small()
    {
        PrimaryRig rig = new();
        _services.Reports.Note(PrimaryEvent.InSyncChanged, 0, rig.Core, "b", "not reported");
        rig.With("b", "c");
        _services.Reports.Note(PrimaryEvent.InSyncChanged, 0, rig.Core, "c", "not reported");
        Assert.Equal([(EventSeverity.Warning, "in sync: a"), (EventSeverity.Info, "in sync: a, b, c")], _services.Events.Get(new EventQuery()).Select(static one => (one.Severity, one.Text)));
    }

    [Fact]
    public void A_hand_over_is_an_event_here_only_if_it_fails()
    {
        CopyName receiver = new("b", Guid.NewGuid());
        _services.Reports.OnHandOver(3, 4, receiver, surrendered: true, "", since: 0);
        Assert.Empty(_services.Events.Get(new EventQuery()));
        _services.Reports.OnHandOver(3, 4, receiver, surrendered: false, "it took too long", since: 0);
        ClusterEvent reported = Assert.Single(_services.Events.Get(new EventQuery()));
        Assert.Equal((EventKind.HandOver, 3, 4, "b"), (reported.Kind, reported.Shard, reported.Epoch, reported.About));
    }
}
