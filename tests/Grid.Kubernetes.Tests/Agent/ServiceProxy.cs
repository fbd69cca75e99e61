using System.Net;
using System.Net.Sockets;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>Forwards each TCP connection to a service's cluster IP address to a ready endpoint, in place of kube-proxy.</summary>
internal sealed class ServiceProxy(ClusterState state, BackgroundTasks tasks)
{
    private readonly HashSet<IPEndPoint> _listening = [];

    /// <summary>Starts to listen for new services.</summary>
    public Task SyncAsync()
    {
        foreach ((IPEndPoint address, _, _) in Ports().Where(port => _listening.Add(port.Address)))
            tasks.Start(stop => ListenAsync(address, stop));
        return Task.CompletedTask;
    }

    private IEnumerable<(IPEndPoint Address, V1Service Service, string? Name)> Ports() =>
        from service in state.Services.All
        where service.Spec.ClusterIP != "None"
        from port in service.Spec.Ports
        select (new IPEndPoint(IPAddress.Parse(service.Spec.ClusterIP), port.Port), service, port.Name);

    private async Task ListenAsync(IPEndPoint address, CancellationToken stop)
    {
        using TcpListener listener = new(address);
        listener.Start();
        while (true)
        {
            TcpClient client = await listener.AcceptTcpClientAsync(stop);
            tasks.Start(_ => ForwardAsync(client, address, stop));
        }
    }

    private async Task ForwardAsync(TcpClient client, IPEndPoint address, CancellationToken stop)
    {
        IEnumerable<IPEndPoint> targets =
            from port in Ports()
            where port.Address.Equals(address)
            from ready in state.ReadyEndpoints(port.Service)
            from target in ready.Slice.Ports
            where target.Name == (port.Name ?? "")
            select new IPEndPoint(IPAddress.Parse(ready.Endpoint.Addresses[0]), target.Port!.Value);
        if (address.Equals(ControlPlaneProcesses.ServiceEndpoint))
            targets = [ControlPlaneProcesses.ServerEndpoint];
        using TcpClient incoming = client, outgoing = new() { NoDelay = true };
        incoming.NoDelay = true;
        if (targets.Shuffle().FirstOrDefault() is not { } chosen)
            return;
        await outgoing.ConnectAsync(chosen, stop).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!outgoing.Connected)
            return;
        NetworkStream front = incoming.GetStream(), back = outgoing.GetStream();
        await Task.WhenAny(front.CopyToAsync(back, stop), back.CopyToAsync(front, stop));
    }
}
