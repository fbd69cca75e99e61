using System.Net;
using System.Net.Sockets;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests that a listener owns its port, and serves on a system that rejects an option.</summary>
public sealed class SocketListenerTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_second_listener_cannot_share_the_port()
    {
        await using SocketListener first = AcceptGuardTests.Listen();
        AddressInUseException taken = Assert.Throws<AddressInUseException>(() => Bind(first.EndPoint, SocketSettings.Default));
        Assert.Contains($"{first.EndPoint}", taken.Message);

        using Socket olderSilo = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        olderSilo.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
        Assert.Throws<SocketException>(() => olderSilo.Bind(first.EndPoint));
    }

    [Fact]
    public async Task Both_ends_of_a_connection_work_without_a_rejected_option()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The limit of 127 probes is that of Linux.");
        SocketSettings settings = SocketSettings.Default with { KeepAliveRetries = 128 };
        Assert.Equal(["TCP_KEEPCNT"], settings.FindRejected(AddressFamily.InterNetwork));

        await using SocketListener listener = Bind(new IPEndPoint(IPAddress.Loopback, 0), settings);
        await using SocketConnection client = await SocketConnection.ConnectAsync((IPEndPoint)listener.EndPoint, settings, Token);
        await using ConnectionContext served = (await listener.AcceptAsync(Token).AsTask().WaitAsync(TimeSpan.FromMinutes(1), Token))!;
        await client.Transport.Output.WriteAsync("a"u8.ToArray(), Token);
        Assert.Equal(1, (await served.Transport.Input.ReadAsync(Token)).Buffer.Length);
        Assert.Equal(client.LocalEndPoint, served.RemoteEndPoint);
    }

    private static SocketListener Bind(EndPoint address, SocketSettings settings) =>
        SocketListener.Bind((IPEndPoint)address, settings, new AcceptGuard(8, Assert.Fail));
}
