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

    /// <summary>The peer starts to read only after a flush has had to wait, so deferred sends also meet a full socket.</summary>
    [Fact]
    public async Task Coalesced_flushes_arrive_in_order_and_the_last_ones_without_another_flush()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using SocketListener listener = AcceptGuardTests.Listen();
        using Socket peer = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await peer.ConnectAsync(listener.EndPoint, cancellation);
        await using SocketConnection connection = Assert.IsType<SocketConnection>(await listener.AcceptAsync(cancellation));
        connection.PrepareForOrleans();
        await using NetworkStream stream = new(peer);
        Random random = new(1);
        byte[] sent = new byte[16 << 20], received = new byte[sent.Length];
        random.NextBytes(sent);

        Task? reading = null;
        for (int start = 0, length; start < sent.Length; start += length)
        {
            length = Math.Min(sent.Length - start, random.Next(100) == 0 && start < sent.Length / 2 ? 50_000 : random.Next(1, 1000));
            Task<FlushResult> flush = connection.Transport.Output.WriteAsync(sent.AsMemory(start, length), cancellation).AsTask();
            if (!flush.IsCompleted)
                reading ??= stream.ReadExactlyAsync(received, cancellation).AsTask();
            Assert.False((await flush).IsCompleted);
        }

        await (reading ?? stream.ReadExactlyAsync(received, cancellation).AsTask()).WaitAsync(TimeSpan.FromMinutes(2), cancellation);
        Assert.True(sent.AsSpan().SequenceEqual(received));
    }
}
