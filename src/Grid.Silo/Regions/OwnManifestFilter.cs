using Orleans.Metadata;

namespace Grid.Silo.Regions;

/// <summary>
/// Answers a client's requests for another cluster's grain manifest with this cluster's, which has the same grain types. Orleans sends them
/// to a system target at the address that the client dialed. Behind a load balancer that is no silo's address, so the gateway would dial it
/// as if it were another silo, and would then send messages for a real silo over that connection.
/// </summary>
internal sealed class OwnManifestFilter(IClusterManifestProvider own) : IOutgoingGrainCallFilter
{
    public Task Invoke(IOutgoingGrainCallContext context)
    {
        if (!context.TargetId.IsSystemTarget())
            return context.Invoke();
        ClusterManifest manifest = own.Current;
        context.Result = context.MethodName switch
        {
            "GetClusterManifest" => (object)manifest,
            "GetClusterManifestUpdate" => new ClusterManifestUpdate(manifest.Version, manifest.Silos, includesAllActiveServers: true),
            _ => throw new NotSupportedException($"A link cannot call {context.MethodName} of another cluster."),
        };
        return Task.CompletedTask;
    }
}
