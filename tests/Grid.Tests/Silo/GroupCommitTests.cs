using Grid.Node.Pairs;
using Grid.Transport;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Primaries wait only for busy replicas, and then send together.</summary>
public sealed class GroupCommitTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<int> _sent = [];
    private readonly GroupCommit _group;
    private bool _areReplicasBusy = true;

    public GroupCommitTests() => _group = new GroupCommit(_time, () => _areReplicasBusy);

    [Fact]
    public void A_lane_without_lines_never_waits() => Assert.False(new PairFlush(_time).Group.TryJoin(Sender(1)));

    [Fact]
    public void A_response_lets_each_waiting_primary_send_once()
    {
        Action first = Sender(1);
        Assert.All([first, Sender(2), first], send => Assert.True(_group.TryJoin(send)));
        _group.SendDue();
        Assert.Empty(_sent);

        _areReplicasBusy = false;
        Assert.False(_group.TryJoin(Sender(3)));
        _group.SendDue();
        _group.SendDue();

        Assert.Equal([1, 2], _sent);
    }

    [Fact]
    public void The_wait_counts_from_the_first_primary_of_each_group()
    {
        Assert.True(_group.TryJoin(Sender(1)));
        _time.Advance(GroupCommit.MaxWait / 2);
        Assert.True(_group.TryJoin(Sender(2)));
        _time.Advance(GroupCommit.MaxWait / 2);

        Assert.False(_group.TryJoin(Sender(3)));
        _group.SendDue();
        Assert.True(_group.TryJoin(Sender(4)));
        _group.SendDue();

        Assert.Equal([1, 2], _sent);
    }

    private Action Sender(int shard) => () =>
    {
        Assert.True(FlushScope.IsActive);
        _sent.Add(shard);
    };
}
