using Grid.Node.Pairs;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which connections two silos use for each other, with the real ends on both sides.</summary>
public sealed class DuplexConnectionTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly FakeMembership _members = new();
    private readonly PairEnd _lower;
    private readonly PairEnd _higher;

    public DuplexConnectionTests()
    {
        _members.Set(new FakeSilo(1).SiloAddress, SiloStatus.Active);
        _members.Set(new FakeSilo(2).SiloAddress, SiloStatus.Active);
        _lower = new PairEnd(new FakeSilo(1), _members);
        _higher = new PairEnd(new FakeSilo(2), _members);
        _lower.Network.Port = _higher.AcceptAsync;
        _higher.Network.Port = _lower.AcceptAsync;
    }

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _lower.Dispose();
        _higher.Dispose();
    }

    [Fact]
    public async Task Two_silos_send_in_both_directions_on_one_connection_and_both_notice_its_end()
    {
        await ConnectAsync(_lower, _higher);
        RequestConnection up = await ReplicateAsync(_lower, _higher);
        await ConnectAsync(_higher, _lower);
        RequestConnection down = await ReplicateAsync(_higher, _lower);
        Assert.Equal((1, 0), (_lower.Network.Tries, _higher.Network.Tries));

        _lower.Network.Cut();
        await Task.WhenAll(up.Ended, down.Ended).WaitAsync(Limit, Ending);
        Assert.Null(_higher.Connections.Find(_lower.Name));
    }

    [Fact]
    public async Task A_silo_that_connects_first_moves_to_the_shared_connection_once_the_other_has_opened_it()
    {
        TaskCompletionSource mayAccept = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource isOpening = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _lower.Network.Port = async context =>
        {
            isOpening.SetResult();
            await mayAccept.Task;
            await _higher.AcceptAsync(context);
        };
        await ConnectAsync(_higher, _lower);
        Assert.True((await ReplicateAsync(_higher, _lower)).IsFallback);

        await isOpening.Task.WaitAsync(Limit, Ending);
        mayAccept.SetResult();
        await ConnectAsync(_lower, _higher);
        await ReplicateAsync(_lower, _higher);
        Assert.False((await ReplicateAsync(_higher, _lower)).IsFallback);
        Assert.Equal((1, 1), (_lower.Network.Tries, _higher.Network.Tries));
    }

    [Theory]
    [InlineData(4, 4)]
    [InlineData(4, 1)]
    [InlineData(2, 3)]
    public async Task Each_lane_has_its_own_connection_which_is_shared_if_both_silos_have_the_lane(int lowerLanes, int higherLanes)
    {
        using PairEnd lower = new(new FakeSilo(1), _members, lanes: lowerLanes);
        using PairEnd higher = new(new FakeSilo(2), _members, lanes: higherLanes);
        lower.Network.Port = higher.AcceptAsync;
        higher.Network.Port = lower.AcceptAsync;

        await ConnectAsync(lower, higher);
        Assert.Distinct(await Task.WhenAll(Enumerable.Range(0, lowerLanes).Select(lane => ReplicateAsync(lower, higher, lane))));
        await ConnectAsync(higher, lower);
        Assert.Distinct(await Task.WhenAll(Enumerable.Range(0, higherLanes).Select(lane => ReplicateAsync(higher, lower, lane))));

        Assert.Equal((lowerLanes, Math.Max(higherLanes - lowerLanes, 0)), (lower.Network.Tries, higher.Network.Tries));
        Assert.Same(lower.Connections.Find(higher.Name, shard: 1), lower.Connections.Find(higher.Name, shard: lowerLanes + 1));
    }

    private static Task ConnectAsync(PairEnd from, PairEnd to) => from.Connections.Want(to.Name).WaitAsync(Limit, Ending);

    /// <summary>Sends an item for a shard without a replica, checks the response, and returns the connection that carried it.</summary>
    private static async Task<RequestConnection> ReplicateAsync(PairEnd from, PairEnd to, int lane = 0)
    {
        RequestConnection? connection = from.Connections.Find(to.Name, lane);
        Assert.NotNull(connection);
        ReplyTask reply = new();
        Assert.True(connection.TrySend(FrameKind.Replicate, Frame.Copy(PairCodec.WriteItems([(7, [0])])), reply, inline: true));
        PairResults results = new();
        PairFrames.ReadAnswer((await reply.Task.WaitAsync(Limit, Ending)).Span, results);
        Assert.Equal([7], results.Absent.ToArray());
        return connection;
    }
}
