using System.Collections.Concurrent;
using Grid.Kubernetes.Tests.Agent;
using Grid.Kubernetes.Tests.ControlPlane;

namespace Grid.Kubernetes.Tests;

/// <summary>A Kubernetes cluster: the real control plane, and the agent with one node in each of three zones.</summary>
internal sealed class TestCluster : IAsyncDisposable
{
    private static readonly TimeSpan SyncPeriod = TimeSpan.FromMilliseconds(200);

    private readonly ControlPlaneProcesses _controlPlane = new();
    private readonly ConcurrentDictionary<string, TestNode> _nodes = [];
    private readonly BackgroundTasks _tasks;
    private AgentContext? _context;
    private int _lastNode;

    public TestCluster() => _tasks = new BackgroundTasks(Log.AddProblem);

    public EventLog Log { get; } = new();

    public ApiClient Api => _controlPlane.Api;

    public ClusterState State => _context!.State;

    public PodNetwork Network => _context!.Network;

    public CoreDns Dns { get; } = new();

    /// <summary>The nodes, ordered by name.</summary>
    public IReadOnlyList<TestNode> Nodes => [.. _nodes.Values.OrderBy(static node => node.Name, StringComparer.Ordinal)];

    /// <summary>Starts the control plane, DNS and the addresses of services.</summary>
    public async Task StartWithoutNodesAsync(TimeSpan nodeTimeout)
    {
        await _controlPlane.StartAsync(nodeTimeout);
        _context = new AgentContext(_controlPlane.Api, new ClusterState(_controlPlane.Api, _tasks), Log);
        ServiceProxy proxy = new(State, _tasks);
        _tasks.Repeat(SyncPeriod, _ => proxy.SyncAsync());
        Dns.Start();
    }

    public async ValueTask InitializeAsync()
    {
        await StartWithoutNodesAsync(nodeTimeout: TimeSpan.FromSeconds(15));
        VolumeProvisioner provisioner = new(_context!, node => _nodes.GetValueOrDefault(node)?.Zone);
        _tasks.Repeat(SyncPeriod, _ => provisioner.SyncAsync());
        _tasks.Repeat(SyncPeriod, _ => _context!.Tokens.SyncAsync());
        _tasks.Start(new KubeletServer(_context!, _controlPlane.ServingCertificate).RunAsync);
        foreach (string zone in new[] { "zone-a", "zone-b", "zone-c" })
            await AddNodeAsync(zone);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (TestNode node in _nodes.Values)
            await node.DisposeAsync();
        await _tasks.DisposeAsync();
        await Dns.DisposeAsync();
        await _controlPlane.DisposeAsync();
    }

    /// <summary>Deletes a node that has lost power, and adds a new one to its zone.</summary>
    public async Task ReplaceAsync(TestNode node)
    {
        await Command.RunAsync("kubectl", "delete", "node", node.Name);
        _nodes.TryRemove(node.Name, out _);
        await AddNodeAsync(node.Zone);
    }

    public TestNode NodeOf(string @namespace, string pod) => _nodes[State.Pods.Find(@namespace, pod)!.Spec.NodeName];

    public Container ContainerOf(string @namespace, string pod) => _context!.Containers[(@namespace, pod)];

    /// <summary>Returns the containers of a namespace whose process is running.</summary>
    public IEnumerable<Container> RunningIn(string @namespace) =>
        _context!.Containers.Where(pod => pod.Key.Namespace == @namespace && !pod.Value.Exit.IsCompleted).Select(static pod => pod.Value);

    private Task AddNodeAsync(string zone)
    {
        TestNode node = new($"node-{++_lastNode}", zone, _context!);
        _nodes[node.Name] = node;
        return node.PowerOnAsync();
    }
}
