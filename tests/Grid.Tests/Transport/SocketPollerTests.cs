using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests connections that the <see cref="SocketPoller"/> reads, on loopback sockets.</summary>
public sealed class SocketPollerTests : IAsyncLifetime
{
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(2));
    private readonly SocketListener _listener = AcceptGuardTests.Listen();
    private readonly List<SocketConnection> _connections = [];

    public ValueTask InitializeAsync()
    {
        Assert.SkipUnless(Epoll.IsSupported, "The poller exists only on Linux.");
        return default;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (SocketConnection connection in _connections)
            await connection.DisposeAsync();
        await _listener.DisposeAsync();
        _deadline.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(20)]
    public async Task Every_reply_is_read_on_a_pool_thread_with_and_without_pauses(int connections)
    {
        List<Task> exchanges = [];
        for (int i = 0; i < connections; i++)
        {
            (SocketConnection client, SocketConnection server) = await ConnectAsync();
            _ = Task.Run(() => EchoAsync(server), _deadline.Token);
            exchanges.Add(Task.Run(() => ExchangeAsync(client, count: 1000 / connections), _deadline.Token));
        }

        await Task.WhenAll(exchanges);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100)]
    public async Task A_reader_that_blocks_delays_no_other(int repliesBefore)
    {
        (SocketConnection blocked, SocketConnection server) = await ConnectAsync();
        (SocketConnection other, SocketConnection otherServer) = await ConnectAsync();
        _ = Task.Run(() => EchoAsync(server), _deadline.Token);
        _ = Task.Run(() => EchoAsync(otherServer), _deadline.Token);

        await Task.Run(
            async () =>
            {
                await ExchangeAsync(blocked, repliesBefore).ConfigureAwait(false);
                Task blocking = BlockAfterReadAsync();
                await SendAsync(blocked, 1).ConfigureAwait(false);
                await blocking.ConfigureAwait(false);
            },
            _deadline.Token);

        async Task BlockAfterReadAsync()
        {
            await ReceiveAsync(blocked).ConfigureAwait(false);
            ExchangeAsync(other, count: 1).Wait(_deadline.Token);
        }
    }

    [Fact]
    public async Task The_last_bytes_and_the_end_of_the_stream_both_arrive()
    {
        (SocketConnection client, SocketConnection server) = await ConnectAsync();
        await SendAsync(server, 7);
        await server.DisposeAsync();

        Assert.Equal(7, await ReceiveAsync(client));
        Assert.True((await client.Transport.Input.ReadAsync(_deadline.Token)).IsCompleted);
    }

    private async Task<(SocketConnection Client, SocketConnection Server)> ConnectAsync()
    {
        SocketPoller poller = Assert.IsType<SocketPoller>(SocketPoller.GetShared());
        IPEndPoint address = (IPEndPoint)_listener.EndPoint;
        SocketConnection client = await SocketConnection.ConnectAsync(address, SocketSettings.Default, poller, _deadline.Token);
        SocketConnection server = Assert.IsType<SocketConnection>(await _listener.AcceptAsync(_deadline.Token));
        _connections.AddRange([client, server]);
        client.ReadInline();
        return (client, server);
    }

    private async Task ExchangeAsync(SocketConnection client, int count)
    {
        for (int i = 0; i < count; i++)
        {
            // A pause passes the turn to the standby thread.
            if (i % 40 == 20)
                await Task.Delay(2 * PollPace.MaxBlockMs, _deadline.Token).ConfigureAwait(false);
            await SendAsync(client, (byte)i).ConfigureAwait(false);
            Assert.Equal((byte)i, await ReceiveAsync(client).ConfigureAwait(false));
            Assert.True(Thread.CurrentThread.IsThreadPoolThread);
        }
    }

    private async Task EchoAsync(SocketConnection server)
    {
        PipeReader input = server.Transport.Input;
        while (await input.ReadAsync(_deadline.Token).ConfigureAwait(false) is { IsCompleted: false } read)
        {
            byte[] bytes = read.Buffer.ToArray();
            input.AdvanceTo(read.Buffer.End);
            await server.Transport.Output.WriteAsync(bytes, _deadline.Token).ConfigureAwait(false);
        }
    }

    private async Task SendAsync(SocketConnection connection, byte value) =>
        await connection.Transport.Output.WriteAsync(new[] { value }, _deadline.Token).ConfigureAwait(false);

    private async Task<byte> ReceiveAsync(SocketConnection connection)
    {
        ReadResult read = await connection.Transport.Input.ReadAsync(_deadline.Token).ConfigureAwait(false);
        byte value = Assert.Single(read.Buffer.ToArray());
        connection.Transport.Input.AdvanceTo(read.Buffer.End);
        return value;
    }
}
