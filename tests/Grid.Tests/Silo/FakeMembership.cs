using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Threading.Channels;

namespace Grid.Tests.Silo;

/// <summary>A silo's membership view that does not publish changes by itself.</summary>
internal sealed class FakeMembership : IClusterMembershipService
{
    private readonly Channel<ClusterMembershipSnapshot> _published = Channel.CreateUnbounded<ClusterMembershipSnapshot>();

    public ClusterMembershipSnapshot CurrentSnapshot { get; private set; } = new(ImmutableDictionary<SiloAddress, ClusterMember>.Empty, default);

    /// <summary>The snapshots that a subscriber to updates receives first.</summary>
    public List<ClusterMembershipSnapshot> Reported { get; } = [];

    public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => AnnounceAsync();

    public void Set(SiloAddress silo, SiloStatus status) =>
        CurrentSnapshot = new(CurrentSnapshot.Members.SetItem(silo, new ClusterMember(silo, status, "")), new MembershipVersion(CurrentSnapshot.Version.Value + 1));

    /// <summary>Sends the current snapshot to one subscriber.</summary>
    public void Publish() => _published.Writer.TryWrite(CurrentSnapshot);

    public ValueTask Refresh(MembershipVersion minimumVersion = default, CancellationToken cancellationToken = default) => default;

    public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();

    private async IAsyncEnumerable<ClusterMembershipSnapshot> AnnounceAsync([EnumeratorCancellation] CancellationToken cancellation = default)
    {
        foreach (ClusterMembershipSnapshot snapshot in Reported)
            yield return snapshot;
        await foreach (ClusterMembershipSnapshot snapshot in _published.Reader.ReadAllAsync(cancellation))
            yield return snapshot;
    }
}
