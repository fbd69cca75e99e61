using Grid.Kubernetes.Tests.Agent;
using Grid.Kubernetes.Tests.Measurement;
using Xunit;

namespace Grid.Kubernetes.Tests.Scenarios;

public sealed class FailureTests(Installation installation) : Scenario(installation)
{
    [Fact]
    public async Task Lose_a_node()
    {
        await ShareDefaultReleaseAsync();
        TestNode node = Cluster.NodeOf(Namespace, "grid-1");
        await UnderLoadAsync("Lose a node, and replace it", Disruption.Unplanned, 3, async _ =>
        {
            // The taint declares that the node is shut down. Kubernetes then deletes its pods without waiting for the node.
            await node.PowerOffAsync();
            await Shell.RunAsync($"kubectl taint node {node.Name} node.kubernetes.io/out-of-service=nodeshutdown:NoExecute");
            await Wait.UntilAsync("the node's pod is deleted", () => Installation.Silos.All(pod => pod.Spec.NodeName != node.Name));
            await Cluster.ReplaceAsync(node);
        });
        Assert.NotEqual(node.Name, Cluster.NodeOf(Namespace, "grid-1").Name);
    }

    /// <summary>The first pod is the one that bootstraps a cluster, so it must not mistake an empty volume for a new cluster.</summary>
    [Fact]
    public async Task Lose_a_volume()
    {
        await ShareDefaultReleaseAsync();
        string volume = VolumeOf("grid-0");
        await UnderLoadAsync("Lose a volume", Disruption.Unplanned, 3, async _ =>
        {
            await Shell.RunAsync("kubectl -n grid delete pvc records-grid-0 --wait=false");
            Container silo = ContainerOf("grid-0");
            await Shell.RunAsync("kubectl -n grid delete pod grid-0 --wait=false");
            silo.Crash();
            await silo.Exit;
        });
        Assert.NotEqual(volume, VolumeOf("grid-0"));
    }

    [Fact]
    public async Task Kill_a_container()
    {
        await ShareDefaultReleaseAsync();
        Container silo = ContainerOf("grid-2");
        await UnderLoadAsync("Kill a container", Disruption.Unplanned, 3, async _ =>
        {
            silo.Crash();
            await silo.Exit;
        });
        Assert.Equal(silo.Address, ContainerOf("grid-2").Address);
    }

    [Fact]
    public async Task Delete_all_pods_at_once()
    {
        await ShareDefaultReleaseAsync();
        Outcome outcome = await UnderLoadAsync("Delete all pods at once", Disruption.Outage, 3, _ => DeleteAllPodsAsync());
        Assert.Equal(0, outcome.MinReadySilos);
    }

    private string VolumeOf(string pod) => Cluster.State.Claims.Find(Namespace, $"records-{pod}")!.Spec.VolumeName;
}
