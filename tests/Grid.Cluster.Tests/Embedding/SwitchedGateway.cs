using System.Net;
using System.Net.Sockets;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>An address that forwards to a gateway while it is on. It refuses connections until it is first switched on.</summary>
internal sealed class SwitchedGateway(IPEndPoint gateway) : IDisposable
{
    private readonly Socket _listener = EmbeddedHost.BindRefused();
    private volatile TaskCompletionSource? _switchedOff;

    public EndPoint Address => _listener.LocalEndPoint!;

    /// <summary>The gateway for new connections.</summary>
    public IPEndPoint Target { get; set; } = gateway;

    public void SwitchOn()
    {
        bool isFirst = _switchedOff is null;
        _switchedOff = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!isFirst)
            return;
        _listener.Listen();
        AcceptAsync().Ignore();
    }

    /// <summary>Closes the open connections, and each new one.</summary>
    public void SwitchOff() => _switchedOff?.TrySetResult();

    public void Dispose()
    {
        SwitchOff();
        _listener.Dispose();
    }

    private async Task AcceptAsync()
    {
        while (true)
            ForwardAsync(await _listener.AcceptAsync(), _switchedOff!.Task).Ignore();
    }

    private async Task ForwardAsync(Socket accepted, Task switchedOff)
    {
        accepted.NoDelay = true;
        await using NetworkStream client = new(accepted, ownsSocket: true);
        if (switchedOff.IsCompleted)
            return;
        using TcpClient silo = new() { NoDelay = true };
        await silo.ConnectAsync(Target);
        Task[] directions = [client.CopyToAsync(silo.GetStream()), silo.GetStream().CopyToAsync(client)];
        Task.WhenAll(directions).Ignore();
        await Task.WhenAny([.. directions, switchedOff]);
    }
}
