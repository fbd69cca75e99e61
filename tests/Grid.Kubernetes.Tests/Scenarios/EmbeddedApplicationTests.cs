using System.Net;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;
using Xunit;

namespace Grid.Kubernetes.Tests.Scenarios;

/// <summary>Scenarios for the example application, which embeds a cache and runs as a Deployment.</summary>
public sealed class EmbeddedApplicationTests(Installation installation) : Scenario(installation)
{
    private const string Kubectl = $"kubectl -n {Namespace}";

    /// <summary>Each request has a connection of its own, so that the service chooses a ready pod for it.</summary>
    private static readonly HttpClient Http = new(new SocketsHttpHandler { PooledConnectionLifetime = TimeSpan.Zero })
    {
        BaseAddress = new Uri($"http://carts.{Namespace}/carts/"),
    };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private V1Pod[] Pods => [.. Cluster.State.Pods.In(Namespace)];

    [Fact]
    public async Task Bootstrap_restart_evict_and_return_from_zero()
    {
        await Installation.ResetAsync();
        await Shell.RunAsync(
            $"kubectl create namespace {Namespace}",
            $"kubectl label namespace {Namespace} pod-security.kubernetes.io/enforce=restricted",
            $"{Kubectl} apply -f deploy/kubernetes/embedded/carts.yaml");
        await WaitForPodsAsync(3);

        using HttpResponseMessage stream = await Http.GetAsync("/events", HttpCompletionOption.ResponseHeadersRead, Token);
        Task operations = RestartAndEvictAsync();
        int written = 0;
        while (!operations.IsCompleted)
        {
            await WriteAsync(written++);
            await Task.Delay(TimeSpan.FromMilliseconds(50), Token);
        }

        await operations;
        for (int cart = 0; cart < written; cart++)
            Assert.Equal($"product-{cart}", await Http.GetStringAsync($"{cart}", Token));

        await Shell.RunAsync($"{Kubectl} scale deployment/carts --replicas 0");
        await WaitForPodsAsync(0);
        await Shell.RunAsync($"{Kubectl} scale deployment/carts --replicas 3");
        await WaitForPodsAsync(3);
        using HttpResponseMessage read = await Http.GetAsync("0", Token);
        Assert.Equal(HttpStatusCode.NotFound, read.StatusCode);
        await WriteAsync(0);
    }

    private static async Task WriteAsync(int cart)
    {
        using HttpResponseMessage response = await Http.PutAsync($"{cart}/product-{cart}", null, Token);
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
    }

    private async Task RestartAndEvictAsync()
    {
        await Shell.RunAsync($"{Kubectl} rollout restart deployment/carts", $"{Kubectl} rollout status deployment/carts --timeout 4m");
        await WaitForPodsAsync(3);
        string node = Pods[0].Spec.NodeName;
        await Shell.RunAsync($"kubectl drain {node} --timeout 4m", $"kubectl uncordon {node}");
        await WaitForPodsAsync(3);
    }

    private Task WaitForPodsAsync(int count) => Wait.UntilAsync(
        $"{count} pods are ready",
        () => Pods is var pods && pods.Length == count && pods.All(static pod => pod.IsReady() && !pod.IsTerminating()));
}
