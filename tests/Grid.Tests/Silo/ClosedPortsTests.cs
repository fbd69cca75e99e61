using System.Net;
using System.Net.Sockets;
using Grid.Consensus;
using Grid.Silo.Membership.Peers;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Closed ports are detected even where the system takes long to report them, as Windows does.</summary>
public sealed class ClosedPortsTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_port_refuses_only_while_nothing_listens()
    {
        using Socket socket = Bind();
        IPEndPoint endpoint = (IPEndPoint)socket.LocalEndPoint!;
        socket.Listen();
        Assert.False(await ClosedPorts.RefusesAsync(endpoint, Token));
        socket.Close();
        Assert.True(await ClosedPorts.RefusesAsync(new DnsEndPoint("127.0.0.1", endpoint.Port), Token));
    }

    [Fact]
    public async Task A_silo_is_gone_even_if_the_refusal_takes_a_second()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The delay relies on Linux dropping a SYN when the backlog is full.");
        using Socket own = Bind(), other = Bind(), filler = ClosedPorts.CreateSocket();
        own.Listen();
        other.Listen(backlog: 0);
        await filler.ConnectAsync(other.LocalEndPoint!, Token);

        // The first SYN is dropped. Its retransmission finds the port closed.
        Task<bool> isGone = CrashDetector.IsGoneAsync(AddressOf(other), AddressOf(own));
        Assert.False(isGone.IsCompleted);
        other.Close();
        Assert.True(await isGone);
    }

    [Fact]
    public async Task A_silo_whose_own_port_refuses_draws_no_conclusion()
    {
        using Socket own = Bind(), other = Bind();
        Assert.False(await CrashDetector.IsGoneAsync(AddressOf(other), AddressOf(own)));
    }

    private static Socket Bind()
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private static SiloAddress AddressOf(Socket socket) => SiloAddress.New((IPEndPoint)socket.LocalEndPoint!, 1);
}
