using System.Collections.Immutable;
using System.Net;
using Orleans.Metadata;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>A silo's view of a cluster, whose only other silo has a grain type that subscribes implicitly.</summary>
internal sealed class ScriptedCluster : IClusterManifestProvider, IClusterMembershipService
{
    public static readonly SiloAddress Self = SiloAddress.New(IPAddress.Loopback, 1, 1);
    public static readonly SiloAddress Other = SiloAddress.New(IPAddress.Loopback, 2, 1);
    public static readonly GrainType SubscriberType = GrainType.Create("subscriber");
    public static readonly Dictionary<string, string> Binding = new() { ["type"] = "stream", ["pattern"] = "namespace:orders" };

    private int _readsUntilManifest = int.MaxValue;

    public ClusterMembershipSnapshot CurrentSnapshot { get; private set; } = new([], new MembershipVersion(1));

    public ClusterManifest Current => Interlocked.Decrement(ref _readsUntilManifest) > 0
        ? new(new MajorMinorVersion(CurrentSnapshot.Version.Value, 0), [])
        : new(new MajorMinorVersion(CurrentSnapshot.Version.Value, 1), [new(Other, OtherManifest)]);

    public GrainManifest LocalGrainManifest { get; } = new([], []);

    public IAsyncEnumerable<ClusterManifest> Updates => throw new NotSupportedException();

    public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

    private static GrainManifest OtherManifest => new(
        [new(SubscriberType, new(Binding.ToImmutableDictionary(one => $"binding.1.{one.Key}", one => one.Value, StringComparer.Ordinal)))], []);

    public void SetOther(SiloStatus status, int readsUntilManifest = int.MaxValue)
    {
        _readsUntilManifest = readsUntilManifest;
        CurrentSnapshot = new([new(Other, new ClusterMember(Other, status, "other"))], new MembershipVersion(2));
    }

    public ValueTask Refresh(MembershipVersion minimumVersion = default, CancellationToken cancellationToken = default) => default;

    public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();
}
