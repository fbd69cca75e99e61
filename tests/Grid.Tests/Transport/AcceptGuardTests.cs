using System.Net;
using System.Net.Sockets;
using Grid.Node.Telemetry;
using Grid.Tests.Client;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests how a port behaves while file descriptors run out.</summary>
public sealed class AcceptGuardTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly List<string> _reports = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_failing_accept_is_retried_with_backoff_and_reported_once()
    {
        VirtualTime time = new();
        AcceptGuard guard = new(reserveDivisor: 8, _reports.Add) { Time = time };
        using Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        (long start, List<long> attempts) = (time.NowMs, []);
        Task<Socket?> accepting = await Task.Run<Task<Socket?>>(() =>
        {
            // Without a synchronization context, the timers resume the guard on this thread.
            Task<Socket?> pending = guard.AcceptAsync(Accept, Cancellation).AsTask();
            time.AdvanceTo(start + 10_000);
            return pending;
        }, Cancellation);
        Assert.Same(socket, await accepting.WaitAsync(Timeout, Cancellation));
        Assert.Equal([0, 10, 30, 70, 150, 310, 630, 1270, 2270, 3270], attempts);
        Assert.Equal(["no file descriptors are left"], _reports);

        ValueTask<Socket> Accept(CancellationToken cancellation)
        {
            attempts.Add(time.NowMs - start);
            return attempts.Count < 10 ? throw new SocketException((int)SocketError.TooManyOpenSockets) : new(socket);
        }
    }

    [Fact]
    public async Task Near_the_limit_connections_are_refused_until_it_is_raised()
    {
        long limit = 1;
        AcceptGuard guard = new(reserveDivisor: 8, _reports.Add) { Refusal = [42], MaxDescriptors = () => Volatile.Read(ref limit) };
        await using SocketListener listener = SocketListener.Bind(new IPEndPoint(IPAddress.Loopback, 0), SocketSettings.Default, guard);
        Task<ConnectionContext?> accepting = listener.AcceptAsync(Cancellation).AsTask();
        for (int i = 0; i < 3; i++)
        {
            using TcpClient refused = new(AddressFamily.InterNetwork);
            await refused.ConnectAsync((IPEndPoint)listener.EndPoint, Cancellation);
            using MemoryStream received = new();
            await refused.GetStream().CopyToAsync(received, Cancellation).WaitAsync(Timeout, Cancellation);
            Assert.Equal([42], received.ToArray());
        }

        Volatile.Write(ref limit, int.MaxValue);
        using TcpClient client = new(AddressFamily.InterNetwork);
        await client.ConnectAsync((IPEndPoint)listener.EndPoint, Cancellation);
        await using ConnectionContext? connection = await accepting.WaitAsync(Timeout, Cancellation);
        Assert.Equal(client.Client.LocalEndPoint, connection!.RemoteEndPoint);
        Assert.Single(_reports);
    }

    [Fact]
    public void The_limit_is_that_of_the_process()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux also reports the limit in a file.");
        Assert.Equal(ProcessFacts.DescriptorsMax(), new AcceptGuard(reserveDivisor: 8, _reports.Add).MaxDescriptors());
    }

    /// <summary>Listens on a free loopback port.</summary>
    internal static SocketListener Listen(SocketLoops? loops = null) =>
        SocketListener.Bind(new IPEndPoint(IPAddress.Loopback, 0), SocketSettings.Default, new AcceptGuard(8, Assert.Fail), loops);
}
