using System.Net;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Replication.Consensus;
using Grid.Silo.Metadata.Consensus;
using Grid.Tests.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests that a second cluster of one name is not started, and which one stops if it is.</summary>
public sealed class RivalClustersTests : IDisposable
{
    private const long Hour = 3_600_000;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("grid-rivals-");

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(Hour, true, 1000, false)]
    [InlineData(Hour, true, 1000, true)]
    [InlineData(Hour, false, 1000, false)]
    [InlineData(1000, true, Hour, false)]
    public void Of_a_split_cluster_exactly_one_yields(long winnerAgeMs, bool winnerHasData, long loserAgeMs, bool loserHasData)
    {
        VoterHandshake winner = Handshake("a:1", new ClusterStanding(true, winnerAgeMs, winnerHasData)) with { Seeds = ["b:1"] };
        VoterHandshake loser = Handshake("b:1", new ClusterStanding(true, loserAgeMs, loserHasData));
        Assert.True(ClusterStanding.Yields(loser, winner));
        Assert.False(ClusterStanding.Yields(winner, loser));
        Assert.False(ClusterStanding.Yields(loser, winner with { SupersededBy = loser }));
    }

    [Theory]
    [InlineData(1, "c:1")]
    [InlineData(2, "b:1")]
    public void A_cluster_with_data_does_not_yield_to_an_unrelated_one(long setNumber, string seed)
    {
        VoterHandshake own = Handshake("b:1", new ClusterStanding(true, 1000, true), setNumber);
        Assert.False(ClusterStanding.Yields(own, Handshake("a:1", new ClusterStanding(true, Hour, true)) with { Seeds = [seed] }));
    }

    [Fact]
    public void An_empty_installation_does_not_yield_to_a_cluster_without_its_name()
    {
        VoterHandshake own = Handshake("b:1", new ClusterStanding(true, 1000, false)) with { Installation = "shop" };
        Assert.False(ClusterStanding.Yields(own, Handshake("a:1", new ClusterStanding(true, Hour, true))));
    }

    [Theory]
    [InlineData("shop", "a:1", "b:1", true)]
    [InlineData(null, "c:1,d:1", "d:1,c:1", true)]
    [InlineData(null, "a:1,b:1,c:1", "a:1,b:1,d:1", true)]
    [InlineData(null, "a:1,c:1", "b:1,d:1", false)]
    [InlineData(null, "a:1,b:1", "a:1", false)]
    public void Of_two_grown_clusters_with_data_one_yields_if_they_share_their_name_or_their_seeds(
        string? installation, string seedsOfB, string seedsOfA, bool yields)
    {
        ClusterStanding standing = new(IsRunning: true, Hour, HasData: true, StartedAtMs: 1000);
        VoterHandshake a = Describe("a:1", seedsOfA);
        VoterHandshake b = Describe("b:1", seedsOfB);
        Assert.Equal(yields, ClusterStanding.Yields(a, b) != ClusterStanding.Yields(b, a));
        Assert.Equal(yields, ClusterStanding.Yields(a with { Standing = standing with { StartedAtMs = 1001 } }, b));

        VoterHandshake Describe(string address, string seeds) =>
            Handshake(address, standing, setNumber: 3) with { Installation = installation, SeedAddresses = seeds.Split(',') };
    }

    [Theory]
    [InlineData("a:1", false, true)]
    [InlineData("a:1", true, false)]
    [InlineData("c:1", false, false)]
    public void A_stale_data_directory_stops_only_an_empty_cluster_at_the_address_of_its_voter(string voter, bool hasData, bool yields)
    {
        VoterHandshake own = Handshake("a:1", new ClusterStanding(true, 1000, hasData));
        VoterHandshake starting = Handshake(voter, new ClusterStanding(false, 0, true), setNumber: 3);
        Assert.Equal(yields, ClusterStanding.Yields(own, starting));
    }

    [Fact]
    public async Task A_silo_that_has_just_joined_defends_its_cluster_and_every_silo_of_the_loser_yields()
    {
        await using ListeningNode first = new(), joiner = new(), newcomer = new(), follower = new();
        first.Start(null).Rivals.HoldsData = static () => true;
        await first.Node.JoinAsync(Ending);
        await newcomer.Start(null).JoinAsync(Ending);
        await follower.Start(null, [newcomer.Address]).JoinAsync(Ending);
        await joiner.Start(null, [first.Address]).JoinAsync(Ending);

        await joiner.Node.Peers.HandshakeAsync(newcomer.Address, Ending);
        Assert.Equal(first.Node.Set, newcomer.Node.Rivals.SupersededBy?.Set);
        await newcomer.Node.Peers.HandshakeAsync(follower.Address, Ending);
        Assert.Equal(first.Node.Set, follower.Node.Rivals.SupersededBy?.Set);
        await first.Node.Peers.HandshakeAsync(follower.Address, Ending);
        Assert.Null(first.Node.Rivals.SupersededBy);
        Assert.Null(joiner.Node.Rivals.SupersededBy);
    }

    [Fact]
    public void A_cluster_that_was_met_between_the_bootstrap_and_the_join_is_not_forgotten()
    {
        VoterHandshake own = Handshake("a:1", standing: null);
        RivalClusters? rivals = null;
        rivals = new RivalClusters(() => own with { Standing = rivals!.GetStanding() }, NullLogger.Instance);
        rivals.OnHandshake(Handshake("b:1", new ClusterStanding(true, Hour, false)));
        Assert.Null(rivals.SupersededBy);
        rivals.OnJoined(own.Set!.Cluster);
        Assert.Equal("b:1", rivals.SupersededBy?.Voter.Address);
    }

    [Fact]
    public async Task A_running_silo_keeps_contacting_a_first_seed_that_has_restarted()
    {
        await using ListeningNode seed = new(), member = new();
        await seed.Start(null).JoinAsync(Ending);
        await member.Start(null, [seed.Address]).JoinAsync(Ending);
        member.Node.Rivals.HoldsData = static () => true;
        await seed.StopAsync();
        await seed.Start(null).JoinAsync(Ending);

        using VoterSupervisor supervisor = new(
            member.Node, new FakeMembership(), new FakeSilo(), TimeProvider.System, NullLogger<VoterSupervisor>.Instance);
        using CancellationTokenSource stopping = CancellationTokenSource.CreateLinkedTokenSource(Ending);
        Task watching = supervisor.WatchFirstSeedAsync(seed.Address, stopping.Token);
        await seed.Node.Rivals.Superseded.WaitAsync(ListeningNode.Timeout, Ending);
        await stopping.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
    }

    [Fact]
    public async Task A_silo_that_has_yielded_does_not_resume_from_its_disk()
    {
        await using ListeningNode silo = new();
        await silo.Start(_folder.FullName).JoinAsync(Ending);
        SupersededMark.Write(silo.Node.Settings, SupersededMark.Describe(silo.Node.Settings, Handshake("b:1", standing: null)));
        await silo.StopAsync();
        OrleansConfigurationException refusal =
            await Assert.ThrowsAsync<OrleansConfigurationException>(() => silo.Start(_folder.FullName).JoinAsync(Ending));
        Assert.Contains("The silo at b:1", refusal.Message, StringComparison.Ordinal);

        File.Delete(Path.Combine(_folder.FullName, "superseded.txt"));
        await silo.Node.JoinAsync(Ending);
    }

    [Fact]
    public void The_saved_peers_survive_being_alone_and_end_with_the_winning_cluster()
    {
        IPEndPoint own = new(IPAddress.Loopback, 1);
        RegisterSettings settings = new() { ClusterId = "test", ServiceId = "test", Address = own, Silos = [] };
        RememberedSilos remembered = new(settings, NullLogger.Instance)
        {
            Place = Path.Combine(_folder.FullName, "missing", "folders", "peers"),
            IsNeeded = true,
        };
        Assert.False(remembered.WasAlone);
        remembered.Write([own]);
        Assert.True(remembered.WasAlone);
        remembered.Write([own, new IPEndPoint(IPAddress.Loopback, 2)]);
        remembered.Write([own]);
        Assert.False(remembered.WasAlone);
        Assert.Equal([new HostPort("127.0.0.1", 2)], remembered.Read());

        remembered.Keep(Handshake("b:1", standing: null));
        remembered.Write([own, new IPEndPoint(IPAddress.Loopback, 3)]);
        Assert.Equal([new HostPort("b", 1)], remembered.Read());
    }

    private static VoterHandshake Handshake(string address, ClusterStanding? standing, long setNumber = 1)
    {
        Voter voter = new(Guid.NewGuid(), address);
        VoterSet set = VoterSet.First(Guid.NewGuid(), voter) with { Number = setNumber };
        return new VoterHandshake { ClusterId = "test", ServiceId = "test", Voter = voter, Set = set, Standing = standing };
    }
}
