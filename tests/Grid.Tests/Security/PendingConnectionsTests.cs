using System.Net;
using Grid.Security;
using Grid.Silo;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests connections that have not authenticated.</summary>
public sealed class PendingConnectionsTests
{
    [Fact]
    public void The_oldest_connection_of_the_busiest_address_is_closed()
    {
        PendingConnections pending = Make(4);
        Connection shop = Connect(pending, 1);
        Connection[] crowd = [.. Enumerable.Range(0, 5).Select(_ => Connect(pending, 2))];
        Connection reports = Connect(pending, 3);
        Assert.Equal([true, true, true, false, false], crowd.Select(static connection => connection.IsClosed));
        Assert.False(shop.IsClosed || reports.IsClosed);
        Assert.Equal((4, 3), (pending.Count, pending.Refused));
    }

    [Fact]
    public void An_authenticated_connection_no_longer_counts()
    {
        PendingConnections pending = Make(1);
        foreach (Connection connection in Enumerable.Range(0, 3).Select(_ => Connect(pending, 1)))
        {
            pending.Remove(connection);
            pending.Remove(connection);
            Assert.False(connection.IsClosed);
        }

        Assert.Equal((0, 0), (pending.Count, pending.Refused));
    }

    [Fact]
    public void Without_a_limit_no_connection_is_closed()
    {
        PendingConnections pending = Make(0);
        Assert.All(Enumerable.Range(0, 10_000).Select(_ => Connect(pending, 1)), static connection => Assert.False(connection.IsClosed));
    }

    private static Connection Connect(PendingConnections pending, byte address)
    {
        Connection connection = new() { RemoteEndPoint = new IPEndPoint(new IPAddress([10, 0, 0, address]), 1) };
        pending.Add(connection);
        return connection;
    }

    private static PendingConnections Make(int most) =>
        new(new GridSettings(Options.Create(new GridOptions { PendingConnectionsMax = most })), new AuditLog(NullLoggerFactory.Instance));

    private sealed class Connection : DefaultConnectionContext
    {
        public bool IsClosed { get; private set; }

        public override void Abort(ConnectionAbortedException abortReason) => IsClosed = true;
    }
}
