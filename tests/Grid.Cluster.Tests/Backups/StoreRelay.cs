using System.Net;
using System.Net.Sockets;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Forwards connections to a loopback port. While it is down, it closes each connection that carries data.</summary>
internal sealed class StoreRelay : IDisposable
{
    private readonly TcpListener _listener;
    private volatile bool _isDown;

    public StoreRelay(int port, int target)
    {
        _listener = new TcpListener(IPAddress.Loopback, port);
        _listener.Start();
        _ = AcceptAsync(target);
    }

    public bool IsDown
    {
        get => _isDown;
        set => _isDown = value;
    }

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync(int target)
    {
        try
        {
            while (true)
                _ = ForwardAsync(await _listener.AcceptTcpClientAsync(), target);
        }
        catch (Exception stopped) when (stopped is SocketException or InvalidOperationException)
        {
            // The relay was disposed.
        }
    }

    private async Task ForwardAsync(TcpClient accepted, int target)
    {
        using TcpClient client = accepted;
        using TcpClient server = new() { NoDelay = true };
        client.NoDelay = true;
        await server.ConnectAsync(IPAddress.Loopback, target).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAny(CopyAsync(client, server), CopyAsync(server, client));
    }

    private async Task CopyAsync(TcpClient from, TcpClient to)
    {
        byte[] buffer = new byte[64 << 10];
        try
        {
            while (await from.GetStream().ReadAsync(buffer) is > 0 and int read && !IsDown)
                await to.GetStream().WriteAsync(buffer.AsMemory(0, read));
        }
        catch (Exception closed) when (closed is IOException or InvalidOperationException)
        {
            // Either side has closed its connection.
        }
    }
}
