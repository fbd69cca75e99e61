using Grid.Consensus;
using Grid.Replication.Consensus;
using Grid.Silo.Metadata.Consensus;
using Grid.Tests.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests how votes move when several of six silos stop together. The first three are the voters.</summary>
public sealed class VoterHandOverTests : IAsyncLifetime
{
    private const string Key = "shard";

    private readonly ListeningNode[] _silos = [new(), new(), new(), new(), new(), new()];
    private readonly FakeMembership _membership = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        foreach (ListeningNode silo in _silos)
        {
            await silo.Start(null, silo == _silos[0] ? null : [_silos[0].Address]).JoinAsync(Cancellation);
            _membership.Set(SiloAddress.New(silo.Endpoint, 1), SiloStatus.Active);
        }

        Assert.NotNull(await Node(0).TryWriteAsync(Key, null, "record"u8.ToArray(), Cancellation));
        await ChangeVotersAsync(0, 1, 2);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ListeningNode silo in _silos)
            await silo.DisposeAsync();
    }

    [Fact]
    public async Task All_voters_drain_together_and_can_be_killed_before_their_drains_end()
    {
        await Task.WhenAll(DrainAsync(0), DrainAsync(1), DrainAsync(2));
        await AssertOnlyVotersAsync(3, 4, 5);
    }

    [Fact]
    public async Task A_draining_silo_gets_no_vote_but_still_waits_for_a_quorum()
    {
        await DrainAsync(3);
        await DrainAsync(4);
        await DrainAsync(0);
        Assert.False(Node(0).IsLeaving);
        await AssertOnlyVotersAsync(1, 2, 5);
    }

    [Fact]
    public async Task The_only_remaining_silo_becomes_the_only_voter()
    {
        await Task.WhenAll(DrainAsync(0), DrainAsync(1), DrainAsync(2), DrainAsync(3), DrainAsync(4));
        await Task.WhenAll(LeaveAsync(0), LeaveAsync(1), LeaveAsync(2), LeaveAsync(3), LeaveAsync(4));
        await AssertOnlyVotersAsync(5);
    }

    [Fact]
    public async Task A_change_that_another_silo_preempts_is_retried()
    {
        VoterSet set = Node(0).Set!;
        foreach (int voter in (int[])[0, 1, 2])
        {
            Node(voter).IsDraining = true;
            await Node(voter).Voter.AskAsync(Node(voter).Voter.Id, set.Cluster, set.Number, new HaltRequest(new Ballot(set.Number, 1000, 1)));
        }

        await DrainAsync(0);
        await AssertOnlyVotersAsync(3, 4, 5);
    }

    [Fact]
    public async Task A_new_voter_that_starts_to_leave_during_the_change_is_replaced_too()
    {
        RegisterNode late = Node(3);
        late.Peers.HandshakeReceived = _ => late.IsDraining = late.Voter.Set is not null;
        foreach (int silo in (int[])[1, 2, 4])
            Node(silo).IsDraining = true;

        // Only silos 3 and 5 seem to stay, so one of them becomes the only voter. Make that silo 3.
        Node(5).IsDraining = true;
        Node(5).Peers.HandshakeReceived = _ => Node(5).IsDraining = late.Voter.Set is null;
        await DrainAsync(0);
        await AssertOnlyVotersAsync(5);
    }

    [Fact]
    public async Task A_silo_that_was_installed_as_a_voter_without_noticing_hands_the_vote_over()
    {
        await ChangeVotersAsync(1, 2, 3);
        Assert.Null(Node(3).Set!.Find(Node(3).Voter.Id));
        Node(0).IsDraining = Node(4).IsDraining = true;
        await LeaveAsync(3);
        await AssertOnlyVotersAsync(1, 2, 5);
    }

    [Fact]
    public async Task If_all_silos_stop_the_voters_stay_and_no_silo_waits()
    {
        VoterSet before = Node(0).Set!;
        foreach (ListeningNode silo in _silos)
            silo.Node.IsDraining = true;
        await Task.WhenAll(Enumerable.Range(0, _silos.Length).Select(DrainAsync));
        Assert.Equal(before, Node(0).Set);
    }

    private RegisterNode Node(int silo) => _silos[silo].Node;

    private Task DrainAsync(int silo) => SuperviseAsync(silo, static supervisor => supervisor.DrainAsync(Cancellation));

    private Task LeaveAsync(int silo) => SuperviseAsync(silo, static supervisor => supervisor.LeaveAsync(Cancellation));

    private async Task SuperviseAsync(int silo, Func<VoterSupervisor, Task> step)
    {
        using VoterSupervisor supervisor = new(Node(silo), _membership, new FakeSilo(), TimeProvider.System, NullLogger<VoterSupervisor>.Instance)
        {
            LeaveTime = Timeout.InfiniteTimeSpan,
        };
        await step(supervisor).WaitAsync(ListeningNode.Timeout, Cancellation);
    }

    private async Task ChangeVotersAsync(params int[] silos)
    {
        Assert.True(await Node(0).ChangeVotersAsync(Node(0).Set!, [.. silos.Select(silo => Node(silo).Self).OrderBy(static voter => voter.Id)], Cancellation));
        Assert.True(await Node(0).CompleteAsync(Node(0).Set!, Cancellation));
    }

    /// <summary>Stops all other silos, and asserts that the given ones are the voters and have the metadata.</summary>
    private async Task AssertOnlyVotersAsync(params int[] voters)
    {
        VoterSet newest = _silos.Select(static silo => silo.Node.NewestSet!).MaxBy(static set => set.Number)!;
        Assert.Equal(voters.Select(silo => Node(silo).Voter.Id).Order(), newest.Voters.Select(static voter => voter.Id).Order());
        foreach (int silo in Enumerable.Range(0, _silos.Length).Except(voters))
            await _silos[silo].StopAsync();
        RegisterNode reader = Node(voters[^1]);
        Assert.True(await reader.CompleteAsync(newest, Cancellation));
        Assert.Equal("record"u8.ToArray(), (await reader.ReadAsync(Key, Cancellation))!.Data!.Value.ToArray());
    }
}
