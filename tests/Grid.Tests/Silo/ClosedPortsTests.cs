using System.Net;
using System.Net.Sockets;
using Grid.Consensus;
using Grid.Replication.Suspension;
using Grid.Silo.Membership.Peers;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Closed ports are detected even where the system takes long to report them, as Windows does.</summary>
public sealed class ClosedPortsTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_port_of_this_machine_is_vacant_only_while_nothing_listens()
    {
        using Socket socket = Bind();
        IPEndPoint endpoint = (IPEndPoint)socket.LocalEndPoint!;
        socket.Listen();
        Assert.False(await ClosedPorts.IsVacantAsync(endpoint, Token));
        socket.Close();
        Assert.True(await ClosedPorts.IsVacantAsync(endpoint, Token));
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
        Task<PortState> port = CrashDetector.CheckPortAsync(AddressOf(other), AddressOf(own), Token);
        Assert.False(port.IsCompleted);
        other.Close();
        Assert.Equal(PortState.Closed, await port);
    }

    [Fact]
    public async Task A_silo_whose_own_port_refuses_draws_no_conclusion()
    {
        using Socket own = Bind(), other = Bind();
        Assert.Equal(PortState.Unknown, await CrashDetector.CheckPortAsync(AddressOf(other), AddressOf(own), Token));
    }

    private static Socket Bind()
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private static SiloAddress AddressOf(Socket socket) => SiloAddress.New((IPEndPoint)socket.LocalEndPoint!, 1);
}
