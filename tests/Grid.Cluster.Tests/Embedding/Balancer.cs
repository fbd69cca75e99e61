using System.Net;
using System.Net.Sockets;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Forwards connections from an address that is no silo's own, as a TCP load balancer does.</summary>
internal sealed class Balancer : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly IPEndPoint _gateway;

    public Balancer(IPEndPoint gateway)
    {
        _gateway = gateway;
        _listener.Start();
        AcceptAsync().Ignore();
    }

    public EndPoint Address => _listener.LocalEndpoint;

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync()
    {
        while (true)
            ForwardAsync(await _listener.AcceptTcpClientAsync()).Ignore();
    }

    private async Task ForwardAsync(TcpClient accepted)
    {
        using TcpClient client = accepted, silo = new() { NoDelay = true };
        client.NoDelay = true;
        await silo.ConnectAsync(_gateway);
        Task[] directions = [client.GetStream().CopyToAsync(silo.GetStream()), silo.GetStream().CopyToAsync(client.GetStream())];
        Task.WhenAll(directions).Ignore();
        await Task.WhenAny(directions);
    }
}
