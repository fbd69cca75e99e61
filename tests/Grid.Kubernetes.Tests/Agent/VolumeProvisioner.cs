using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>
/// Creates a folder and a volume for each claim, in the zone that the scheduler chose. Expands and deletes volumes, as a storage driver does.
/// </summary>
internal sealed class VolumeProvisioner(AgentContext context, Func<string, string?> zoneOfNode)
{
    private const string Volumes = "/api/v1/persistentvolumes";

    public async Task SyncAsync()
    {
        foreach (V1PersistentVolumeClaim claim in context.State.Claims.All)
        {
            if (claim.Status.Phase == "Bound")
                await ExpandAsync(claim);
            else if (claim.GetAnnotation("volume.kubernetes.io/selected-node") is { } node && zoneOfNode(node) is { } zone)
                await CreateAsync(claim, zone);
        }

        foreach (V1PersistentVolume volume in context.State.Volumes.All.Where(static volume => volume.Status.Phase == "Released"))
        {
            if (Directory.Exists(volume.Spec.Local.Path))
                Directory.Delete(volume.Spec.Local.Path, recursive: true);
            await context.Api.DeleteAsync($"{Volumes}/{volume.Name()}", volume.Uid());
        }
    }

    private async Task CreateAsync(V1PersistentVolumeClaim claim, string zone)
    {
        string name = $"pvc-{claim.Uid()}";
        if (context.State.Volumes.Find(null, name) is not null)
            return;
        V1NodeSelectorRequirement inZone = new() { Key = TestNode.ZoneLabel, OperatorProperty = "In", Values = [zone] };
        await context.Api.CreateAsync(Volumes, new V1PersistentVolume
        {
            Metadata = new() { Name = name },
            Spec = new()
            {
                AccessModes = claim.Spec.AccessModes,
                Capacity = claim.Spec.Resources.Requests,
                StorageClassName = claim.Spec.StorageClassName,
                ClaimRef = new() { NamespaceProperty = claim.Namespace(), Name = claim.Name(), Uid = claim.Uid() },
                Local = new() { Path = Sandbox.Work("volumes", name) },
                NodeAffinity = new() { Required = new() { NodeSelectorTerms = [new() { MatchExpressions = [inZone] }] } },
            },
        });
    }

    private async Task ExpandAsync(V1PersistentVolumeClaim claim)
    {
        IDictionary<string, ResourceQuantity> capacity = claim.Spec.Resources.Requests;
        if (capacity["storage"].ToInt64() <= claim.Status.Capacity["storage"].ToInt64())
            return;
        await context.Api.PatchAsync($"{Volumes}/{claim.Spec.VolumeName}", new { spec = new { capacity } });
        await context.Api.PatchAsync(
            $"/api/v1/namespaces/{claim.Namespace()}/persistentvolumeclaims/{claim.Name()}/status", new { status = new { capacity } });
    }
}
