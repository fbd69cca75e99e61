using Grid.Consensus;
using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests which cluster a starting silo joins if it meets several with the same IDs.</summary>
public sealed class ClusterChoiceTests : IDisposable
{
    private static readonly VoterHandshake Starting =
        new() { ClusterId = "test", ServiceId = "test", Voter = new Voter(Guid.NewGuid(), "a:1"), Seeds = ["ours:1"] };

    private static readonly VoterHandshake Ours = Starting with { Set = VoterSet.First(Guid.NewGuid(), Starting.Voter) };
    private static readonly VoterHandshake Theirs = Ours with { Set = VoterSet.First(Guid.NewGuid(), Ours.Voter), Seeds = ["theirs:1"] };

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("grid-choice-");

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Only_a_related_silo_can_invite()
    {
        Assert.True(ClusterChoice.IsInvitation(Starting, Ours, isAlone: false));
        Assert.True(ClusterChoice.IsInvitation(Starting, Theirs, isAlone: true));
        Assert.True(ClusterChoice.IsInvitation(Starting, Theirs with { Seeds = null }, isAlone: false));
        Assert.False(ClusterChoice.IsInvitation(Starting, Theirs, isAlone: false));
        Assert.False(ClusterChoice.IsInvitation(Ours, Theirs, isAlone: true));
        Assert.False(ClusterChoice.IsInvitation(Starting with { Installation = "shop" }, Theirs with { Seeds = null }, isAlone: true));
    }

    [Fact]
    public void The_disk_outranks_the_seeds_and_the_seeds_outrank_an_invitation()
    {
        Guid ours = Ours.Set!.Cluster;
        Guid theirs = Theirs.Set!.Cluster;
        Assert.Equal([ours], ClusterChoice.FindCandidates(Ours, [Theirs], [theirs]));
        Assert.Equal([ours], ClusterChoice.FindCandidates(Starting, [Theirs, Ours, Ours], [theirs]));
        Assert.Equal([ours], ClusterChoice.FindCandidates(Starting, [Starting], [ours]));
        Assert.Equal([theirs, ours], ClusterChoice.FindCandidates(Starting, [Theirs, Ours], []));
    }

    [Fact]
    public async Task A_silo_resumes_its_cluster_unless_most_seeds_belong_to_another()
    {
        await using ListeningNode silo = new(), foreign = new();
        foreign.Start(null).Rivals.HoldsData = static () => true;
        await foreign.Node.JoinAsync(Ending);
        await silo.Start(_folder.FullName).JoinAsync(Ending);
        Guid cluster = silo.Node.Set!.Cluster;
        await silo.StopAsync();

        silo.Start(_folder.FullName, [silo.Address, foreign.Address]).Rivals.HoldsData = static () => true;
        await foreign.Node.Peers.HandshakeAsync(silo.Address, Ending);
        await silo.Node.JoinAsync(Ending);
        Assert.Equal(cluster, silo.Node.Set!.Cluster);
        Assert.Empty(silo.Node.Peers.KnownAddresses);
        await silo.StopAsync();

        await Assert.ThrowsAsync<OrleansConfigurationException>(() => silo.Start(_folder.FullName, [foreign.Address]).JoinAsync(Ending));
    }

    [Fact]
    public async Task A_new_silo_joins_its_seeds_although_other_clusters_contact_it_or_have_the_address_of_a_seed()
    {
        await using ListeningNode silo = new(), seed = new(), caller = new(), renamed = new();

        // Two empty clusters that start in the same millisecond would decide by their IDs which of them yields.
        seed.Start(null).Rivals.HoldsData = static () => true;
        await seed.Node.JoinAsync(Ending);
        await caller.Start(null).JoinAsync(Ending);
        await renamed.Start(null, clusterId: "other").JoinAsync(Ending);
        silo.Start(null, [renamed.Address, seed.Address]);
        await caller.Node.Peers.HandshakeAsync(silo.Address, Ending);
        await silo.Node.JoinAsync(Ending);
        Assert.Equal(seed.Node.Set, silo.Node.Set);
    }
}
