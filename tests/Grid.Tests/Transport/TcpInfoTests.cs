using System.Net;
using System.Net.Sockets;
using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

public sealed class TcpInfoTests
{
    [Fact]
    public async Task A_new_connection_has_no_queue_delay_and_a_closed_one_reports_none()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux reports round trips.");
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        await using SocketConnection connection =
            await SocketConnection.ConnectAsync((IPEndPoint)listener.LocalEndpoint, TestContext.Current.CancellationToken);

        // The handshake is the only sample, so it is both the smoothed and the shortest round trip.
        Assert.Equal(TimeSpan.Zero, connection.QueueDelay);

        connection.Abort();
        Assert.Null(connection.QueueDelay);
    }
}
