using Grid.Node.Pairs;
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
    public void A_lane_without_lines_never_waits()
    {
        PairFlush lane = new(_time);
        lane.Group.Join(() => _sent.Add(1));
        lane.Flush();

        Assert.Equal([1], _sent);
    }

    [Fact]
    public void A_response_lets_each_waiting_primary_send_once()
    {
        Write(1);
        Write(2);
        Assert.Empty(_sent);

        _areReplicasBusy = false;
        _group.SendDue();
        Write(3);

        Assert.Equal([1, 2, 3], _sent);
    }

    [Fact]
    public void The_wait_counts_from_the_first_primary_of_each_group()
    {
        Write(1);
        _time.Advance(GroupCommit.MaxWait / 2);
        Write(2);
        _time.Advance(GroupCommit.MaxWait / 2);
        Assert.Empty(_sent);

        Write(3);
        Write(4);

        Assert.Equal([1, 2, 3], _sent);
    }

    [Fact]
    public void A_primary_can_join_and_send_while_the_previous_group_is_sending()
    {
        _areReplicasBusy = false;
        Write(1);
        _group.Join(() => Write(2));
        Write(3);
        Write(4);

        Assert.Equal([1, 2, 3, 4], _sent);
    }

    private void Write(int shard)
    {
        _group.Join(() => _sent.Add(shard));
        _group.SendDue();
    }
}
