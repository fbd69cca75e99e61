using Grid.Client.Security;
using Grid.Consensus;
using Grid.Security;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Metadata;

/// <summary>Assembles the cluster's identity from the settings, the cluster state and the embedded metadata store.</summary>
internal sealed class ClusterIdentitySource(ClusterBootstrap bootstrap, IOptions<GridOptions> options, RegisterNode? node = null)
    : IClusterIdentitySource
{
    private readonly ClusterIdentity _names = new()
    {
        ClusterId = ClusterIdentity.Encode(bootstrap.Owner.ClusterId),
        Installation = ClusterIdentity.Encode(options.Value.Installation),
    };

    public ClusterIdentity GetIdentity() => _names with
    {
        Bootstrap = bootstrap.Known?.Founding ?? "",
        Store = node?.Set?.Cluster.ToString("N") ?? "",
        AgeMs = node?.Rivals.GetStanding().AgeMs ?? (long)bootstrap.KnownFor.TotalMilliseconds,
    };
}
