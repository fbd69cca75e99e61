using Grid.Kubernetes.Tests.Scenarios;
using k8s.Models;
using Xunit;

namespace Grid.Kubernetes.Tests.Kubelet;

/// <summary>The control plane with one real node in place of the agent's nodes. Tests share it, one test at a time.</summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class KubeletInstallation : ICollectionFixture<KubeletInstallation>, IAsyncLifetime
{
    private ContainerRecorder? _recorder;

    internal Installation Installation { get; } = new();

    internal GuestNode Node { get; } = new();

    internal ContainerRecorder Recorder => _recorder!;

    public async ValueTask InitializeAsync()
    {
        TestCluster cluster = Installation.Cluster;
        await cluster.StartWithoutNodesAsync(nodeTimeout: GuestNode.Timeout);
        _recorder = new ContainerRecorder(cluster.Api, cluster.Log);
        cluster.Log.Write("The virtual machine is starting");
        await Node.StartAsync(cluster.Api);
    }

    public async ValueTask DisposeAsync()
    {
        if (_recorder is not null)
            await _recorder.DisposeAsync();
        await Node.DisposeAsync();
        await Installation.DisposeAsync();
    }

    /// <summary>Replaces the namespace with an empty one that enforces the restricted level. Does not wait for silos to drain.</summary>
    internal async Task ResetAsync()
    {
        OperatorShell shell = Installation.Shell;
        await shell.ResetAsync();
        await shell.RunAsync("kubectl -n grid delete statefulsets,deployments,replicasets,jobs --all --cascade=orphan");
        foreach (V1Pod pod in Installation.Cluster.State.Pods.In(Installation.Namespace))
            Recorder.ExpectKill(pod);
        await shell.RunAsync(
            "kubectl -n grid delete pods --all --now --wait=false", "kubectl delete namespace grid --ignore-not-found --timeout 9m");
        await shell.RunAsync(Guide.Read("Install", 5)[..2]);
        await shell.RunAsync("kubectl -n grid wait serviceaccount/default --for=create");
        Assert.Contains("violates PodSecurity", (await shell.TryRunAsync("kubectl -n grid run root --image grid --dry-run=server")).Errors);
    }
}
