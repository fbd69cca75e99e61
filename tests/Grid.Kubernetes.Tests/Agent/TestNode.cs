using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>A node: registers itself, renews its lease, and runs the pods that the scheduler binds to it.</summary>
internal sealed class TestNode(string name, string zone, AgentContext context) : IAsyncDisposable
{
    public const string ZoneLabel = "topology.kubernetes.io/zone";

    private const string Leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

    private BackgroundTasks? _running;

    public string Name => name;

    public string Zone => zone;

    /// <summary>Starts the node, or restarts it with the pods that are still bound to it.</summary>
    public async Task PowerOnAsync()
    {
        context.Log.Write($"{name} is powered on in {zone}");
        Dictionary<string, string> labels = new() { [ZoneLabel] = zone, ["kubernetes.io/hostname"] = name, ["kubernetes.io/os"] = "linux" };
        await context.Api.CreateAsync("/api/v1/nodes", new V1Node { Metadata = new() { Name = name, Labels = labels } });
        await SendHeartbeatAsync();

        HashSet<string> known = [];
        BackgroundTasks tasks = _running = new BackgroundTasks(context.Log.AddProblem);
        tasks.Repeat(TimeSpan.FromSeconds(2), _ => SendHeartbeatAsync());
        tasks.Repeat(TimeSpan.FromMilliseconds(100), _ =>
        {
            foreach (V1Pod pod in context.State.Pods.All.Where(pod => pod.Spec.NodeName == name && known.Add(pod.Uid())))
                tasks.Start(new PodWorker(pod, context).RunAsync);
            return Task.CompletedTask;
        });
    }

    /// <summary>Disconnects and kills the node's pods, and stops its heartbeats. The control plane is not notified.</summary>
    public async Task PowerOffAsync()
    {
        if (_running is not { } tasks)
            return;
        _running = null;
        context.Log.Write($"{name} is powered off");
        await tasks.DisposeAsync();
    }

    public async ValueTask DisposeAsync() => await PowerOffAsync();

    /// <summary>Also writes the status, because the node controller marks a node as not ready after late heartbeats.</summary>
    private async Task SendHeartbeatAsync()
    {
        string renewTime = $"{DateTime.UtcNow:yyyy-MM-ddTHH:mm:ss.ffffffZ}";
        if (!await context.Api.PatchAsync($"{Leases}/{name}", new { spec = new { renewTime } }))
            await context.Api.CreateAsync(Leases, new V1Lease { Metadata = new() { Name = name }, Spec = new() { HolderIdentity = name } });
        await WriteStatusAsync();
    }

    private Task<bool> WriteStatusAsync()
    {
        Dictionary<string, ResourceQuantity> capacity = new() { ["cpu"] = new("64"), ["memory"] = new("256Gi"), ["pods"] = new("110") };
        DateTime now = DateTime.UtcNow;
        V1NodeStatus status = new()
        {
            Capacity = capacity,
            Allocatable = capacity,
            Addresses = [new() { Type = "InternalIP", Address = "127.0.0.1" }],
            DaemonEndpoints = new() { KubeletEndpoint = new() { Port = KubeletServer.Port } },
            Conditions = [new() { Type = "Ready", Status = "True", LastHeartbeatTime = now, LastTransitionTime = now }],
        };
        return context.Api.PatchAsync($"/api/v1/nodes/{name}/status", new { status });
    }
}
