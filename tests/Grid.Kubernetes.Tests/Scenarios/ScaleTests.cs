using Grid.Kubernetes.Tests.Measurement;
using k8s.Models;
using Xunit;

namespace Grid.Kubernetes.Tests.Scenarios;

public sealed class ScaleTests(Installation installation) : Scenario(installation)
{
    [Fact]
    public async Task Scale_out_and_in_and_out_again_onto_the_old_volumes()
    {
        await ShareDefaultReleaseAsync();
        string[] scale = Guide.Read("Scale", 2);
        Outcome scaled = await UnderLoadAsync("Scale from 3 to 6", 6, scale[0]);
        Assert.Equal(6, scaled.Status.Silos.Count(silo => silo.Primaries > 0));
        string[] volumes = Volumes();

        // Scaling must not leave a change in silo.json that needs a restart, because that would block all later changes.
        await ChangeSettingAsync($"{HelmUpgrade} --set settings.Grid.MovesMax=9");

        await UnderLoadAsync("Scale from 6 to 3", 3, scale[1]);

        // The autoscaler's minimum is six, so enabling it scales out again.
        scaled = await UnderLoadAsync("Autoscale from 3 to 6, onto the old volumes", 6, Guide.Read("Autoscaling", 1));
        Assert.Equal(6, scaled.Status.Silos.Count(silo => silo.Primaries > 0));
        Assert.Equal(volumes, Volumes());

        await UnderLoadAsync(
            "Return to a fixed size of 3", 3, $"{HelmUpgrade} --set autoscaling.enabled=false,replicas=3 --force-conflicts --wait");
    }

    [Fact]
    public async Task Drain_each_node()
    {
        await ShareDefaultReleaseAsync();
        Outcome outcome = await UnderLoadAsync("Drain each node", Disruption.Planned, 3, async _ =>
        {
            string[] nodes = [.. Cluster.Nodes.Select(node => node.Name)];
            for (int i = 0; i < nodes.Length; i++)
            {
                // The evicted pod cannot start elsewhere, because its volume is in this node's zone. Meanwhile, the budget protects the
                // others.
                await Shell.RunAsync($"kubectl drain {nodes[i]} --delete-emptydir-data --timeout 4m");
                string next = nodes[(i + 1) % nodes.Length];
                CommandResult second = await Shell.TryRunAsync($"kubectl drain {next} --delete-emptydir-data --dry-run=server --timeout 1s");
                Assert.Contains("would violate the pod's disruption budget", second.Errors);
                await Shell.RunAsync($"kubectl uncordon {nodes[i]}");
            }
        });
        Assert.Equal(2, outcome.MinReadySilos);
    }

    private string[] Volumes() =>
        [.. Installation.Silos.Select(pod => Cluster.State.Claims.Find(Namespace, $"records-{pod.Name()}")!.Spec.VolumeName)];
}
