using System.IO.Pipelines;
using System.Net.Sockets;
using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests <see cref="SocketConnection"/> on loopback sockets.</summary>
public sealed class SocketConnectionTests
{
    [Fact]
    public async Task A_connection_that_the_peer_closed_is_detected_while_its_data_is_still_buffered()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using SocketListener listener = AcceptGuardTests.Listen();
        using Socket peer = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await peer.ConnectAsync(listener.EndPoint, cancellation);
        await peer.SendAsync(new byte[] { 1 }, cancellation);
        await using SocketConnection connection = Assert.IsType<SocketConnection>(await listener.AcceptAsync(cancellation));
        Assert.False(connection.IsClosedByPeer);

        ReadResult read = await connection.Transport.Input.ReadAsync(cancellation);
        connection.Transport.Input.AdvanceTo(read.Buffer.Start);
        Assert.False(connection.IsClosedByPeer);

        peer.Close();
        Assert.True(SpinWait.SpinUntil(() => connection.IsClosedByPeer, TimeSpan.FromSeconds(30)));
    }
}
