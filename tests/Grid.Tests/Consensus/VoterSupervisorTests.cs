using Grid.Consensus;
using Grid.Silo.Metadata.Consensus;
using Grid.Tests.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests which silos become voters.</summary>
public sealed class VoterSupervisorTests : IAsyncDisposable
{
    private readonly ListeningNode _own = new(), _other = new();
    private readonly FakeMembership _membership = new();
    private readonly RegisterNode _node;

    public VoterSupervisorTests()
    {
        _node = _own.Start(null, clusterId: "ours");
        _membership.Set(SiloAddress.New(_other.Endpoint, 1), SiloStatus.Active);
        _membership.Set(SiloAddress.New(_own.Endpoint, 1), SiloStatus.Active);
    }

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _own.DisposeAsync();
        await _other.DisposeAsync();
    }

    /// <summary>A silo of another cluster may reuse the address of a silo that has just stopped.</summary>
    [Theory]
    [InlineData("ours", true)]
    [InlineData("ours", false)]
    [InlineData("theirs", false)]
    public async Task A_silo_that_leaves_hands_its_vote_to_one_of_its_own_cluster_only(string cluster, bool isMember)
    {
        RegisterNode other = _other.Start(null, [_own.Address], clusterId: cluster);
        await _node.JoinAsync(Ending);
        if (isMember)
            await other.JoinAsync(Ending);
        using VoterSupervisor supervisor = new(_node, _membership, new FakeSilo(), TimeProvider.System, NullLogger<VoterSupervisor>.Instance) { LeaveTime = ListeningNode.Timeout };
        await supervisor.LeaveAsync(Ending);
        Assert.Equal(isMember ? other.Voter.Id : _node.Voter.Id, Assert.Single(_node.Set!.Voters).Id);
        Assert.Equal(isMember, other.Voter.Set is not null);
    }

    [Fact]
    public void A_leaving_silo_or_one_with_a_failed_disk_cannot_vote()
    {
        VoterHandshake silo = _node.VoterHandshake;
        Assert.Equal([silo.Voter], VoterSupervisor.Able([silo]));
        Assert.Empty(VoterSupervisor.Able([silo with { IsLeaving = true }, silo with { Trouble = "No space left on device" }]));
    }
}
