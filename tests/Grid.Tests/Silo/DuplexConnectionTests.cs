using Grid.Node.Pairs;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which connections two silos use for each other, with the real ends on both sides.</summary>
public sealed class DuplexConnectionTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly PairEnd _lower;
    private readonly PairEnd _higher;

    public DuplexConnectionTests()
    {
        FakeMembership members = new();
        members.Set(new FakeSilo(1).SiloAddress, SiloStatus.Active);
        members.Set(new FakeSilo(2).SiloAddress, SiloStatus.Active);
        _lower = new PairEnd(new FakeSilo(1), members);
        _higher = new PairEnd(new FakeSilo(2), members);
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

    [Fact]
    public async Task With_a_silo_that_does_not_offer_duplex_connections_each_side_uses_its_own()
    {
        _lower.Network.Port = AcceptAsOlderVersionAsync;
        await ConnectAsync(_lower, _higher);
        RequestConnection up = await ReplicateAsync(_lower, _higher);
        Assert.Null(_higher.Connections.Find(_lower.Name));

        await ConnectAsync(_higher, _lower);
        await ReplicateAsync(_higher, _lower);
        Assert.Same(up, await ReplicateAsync(_lower, _higher));
        Assert.Equal((1, 1), (_lower.Network.Tries, _higher.Network.Tries));
    }

    private static Task ConnectAsync(PairEnd from, PairEnd to) => from.Connections.Want(to.Name).WaitAsync(Limit, Ending);

    /// <summary>Sends an item for a shard without a replica, checks the response, and returns the connection that carried it.</summary>
    private static async Task<RequestConnection> ReplicateAsync(PairEnd from, PairEnd to)
    {
        RequestConnection? connection = from.Connections.Find(to.Name);
        Assert.NotNull(connection);
        ReplyTask reply = new();
        Assert.True(connection.TrySend(FrameKind.Replicate, Frame.Copy(PairCodec.WriteItems([(7, [0])])), reply, inline: true));
        PairResults results = new();
        PairFrames.ReadAnswer((await reply.Task.WaitAsync(Limit, Ending)).Span, results);
        Assert.Equal([7], results.Absent.ToArray());
        return connection;
    }

    /// <summary>Like version 0.3.0, this end would close the connection on a <see cref="FrameKind.Duplex"/> frame.</summary>
    private async Task AcceptAsOlderVersionAsync(ConnectionContext context)
    {
        await Handshake.ReadAsync(context.Transport.Input, Ending);
        await context.Transport.Output.WriteAsync(Handshake.Response(null, Handshake.Queries, Handshake.Snapshots).ToBytes(), Ending);
        await _higher.Listener.Serve(_lower.Name, context).RunAsync();
    }
}
