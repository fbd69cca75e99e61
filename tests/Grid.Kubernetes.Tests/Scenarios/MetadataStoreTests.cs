using Grid.Kubernetes.Tests.Measurement;
using k8s.Models;
using Xunit;

namespace Grid.Kubernetes.Tests.Scenarios;

public sealed class MetadataStoreTests(Installation installation) : Scenario(installation)
{
    [Fact]
    public async Task Move_the_metadata_to_the_API_server_and_back()
    {
        await InstallAsync(ShortPreStop);
        string[] commands = Guide.Read("Use an external metadata store", 3);

        Outcome outcome = await UnderLoadAsync("Move the metadata to the API server", 3, commands);
        Assert.Null(outcome.Status.Records);
        Assert.Equal(["grid.keyspaces.0", "grid.users.0"], Cluster.State.Secrets.In(Namespace).Where(IsMetadata).Select(NameOf).Order());
        Assert.Equal(outcome.Status.Shards.Count + 3, Cluster.State.ConfigMaps.In(Namespace).Count(IsMetadata));
        await UnderLoadAsync("Delete all pods, with metadata in the API server", Disruption.Outage, 3, _ => DeleteAllPodsAsync());

        string[] back = [.. commands.Select(static command => command.Replace("Kubernetes", "Embedded", StringComparison.Ordinal))];
        outcome = await UnderLoadAsync("Move the metadata back to the silos", 3, back);
        Assert.NotNull(outcome.Status.Records);

        static bool IsMetadata(IMetadata<V1ObjectMeta> resource) => resource.GetLabel("grid.metadata") == "grid";

        static string NameOf(V1Secret secret) => secret.Name();
    }
}
