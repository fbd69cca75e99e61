using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Core.Tests.Consensus;

/// <summary>Tests the results and round counts of reads and writes on one register.</summary>
public sealed class ProposalTests
{
    private readonly VoterRig _rig = new(3);

    [Fact]
    public void A_first_write_takes_two_rounds_and_the_writers_next_one_takes_one()
    {
        Proposal first = _rig.Write(VoterRig.NewWrite(null));
        Assert.Equal(["PrepareRequest", "AcceptRequest"], _rig.Rounds);
        Proposal second = _rig.Write(VoterRig.NewWrite(first.Value), first.Prepared);
        Assert.Equal(["AcceptRequest"], _rig.Rounds);
        Assert.Equal((ConversationEnd.Done, 2L), (second.End, second.Value!.Version));
    }

    [Fact]
    public void A_read_takes_one_round_and_needs_a_majority()
    {
        Assert.Null(_rig.Read().Value);
        RegisterValue written = _rig.Write(VoterRig.NewWrite(null)).Value!;
        _rig.Away.Add(_rig.Set.Voters[0]);
        Assert.Equal(written, _rig.Read().Value);
        Assert.Equal(["ReadRequest"], _rig.Rounds);
        _rig.Away.Add(_rig.Set.Voters[1]);
        Assert.Equal(ConversationEnd.Unreachable, _rig.Read().End);
    }

    [Fact]
    public void A_write_that_replaces_another_version_changes_nothing_and_returns_the_current_value()
    {
        RegisterValue first = _rig.Write(VoterRig.NewWrite(null)).Value!;
        Assert.Equal(first, _rig.Write(VoterRig.NewWrite(null)).Value);
        Assert.Equal(first, _rig.Write(new RegisterWrite(Guid.NewGuid(), Guid.NewGuid(), null)).Value);
        RegisterValue cleared = _rig.Write(VoterRig.NewWrite(first, null)).Value!;
        Assert.Equal((2L, null), (cleared.Version, cleared.Data));
        Assert.Equal(cleared, _rig.Write(VoterRig.NewWrite(null)).Value);
    }

    [Fact]
    public void The_same_write_tried_again_takes_effect_once()
    {
        RegisterWrite write = VoterRig.NewWrite(null);
        Proposal first = _rig.Write(write);
        Assert.Equal(first.Value, _rig.Write(write).Value);
        Assert.Equal(first.Value, _rig.Write(write, first.Prepared).Value);
        RegisterValue next = _rig.Write(VoterRig.NewWrite(first.Value)).Value!;
        Assert.Equal(next, _rig.Write(write).Value);
    }

    [Fact]
    public void A_value_that_one_voter_has_accepted_is_settled_by_the_next_reader()
    {
        RegisterValue half = new(1, Guid.NewGuid(), null);
        Ballot ballot = _rig.NextBallot();
        _rig.Voting(_rig.Set.Voters[0]).Handle(_rig.Set.Voters[0].Id, _rig.Set.Cluster, 1, new AcceptRequest("k", ballot, _rig.NextBallot(), half));

        // The two other voters have no value, so no value was chosen.
        Assert.Null(_rig.Read().Value);
        _rig.Away.Add(_rig.Set.Voters[1]);
        Assert.Equal(half, _rig.Read().Value);
        Assert.Equal(["ReadRequest", "PrepareRequest", "AcceptRequest"], _rig.Rounds);
        _rig.Away.Clear();
        _rig.Away.Add(_rig.Set.Voters[0]);
        Assert.Equal(half, _rig.Read().Value);
    }

    [Fact]
    public void A_preempted_proposer_learns_the_higher_ballot()
    {
        Ballot high = new(1, 100, 9);
        Proposal first = _rig.Write(VoterRig.NewWrite(null));
        _rig.Run(new Proposal(_rig.Set, "k", VoterRig.NewWrite(first.Value), high, high with { Number = 101 }));
        Proposal late = _rig.Write(VoterRig.NewWrite(first.Value), first.Prepared);
        Assert.Equal((ConversationEnd.Preempted, 101L), (late.End, late.Promised.Number));
        Assert.Null(late.Prepared);
    }

    [Fact]
    public void A_right_that_is_of_no_use_costs_no_round()
    {
        Proposal first = _rig.Write(VoterRig.NewWrite(null));
        Proposal other = _rig.Write(VoterRig.NewWrite(first.Value), first.Prepared);
        Proposal refused = _rig.Write(VoterRig.NewWrite(first.Value), other.Prepared);
        Assert.Equal(["PrepareRequest"], _rig.Rounds);
        Assert.Equal((ConversationEnd.Done, other.Value), (refused.End, refused.Value));
    }

    [Fact]
    public void A_halted_set_and_a_newer_one_end_it()
    {
        _rig.Run(new VoterChange(_rig.Set, _rig.Set.Voters, _rig.NextBallot()), rounds: 1);
        Assert.Equal(ConversationEnd.Halted, _rig.Read().End);
        VoterSet next = _rig.Change(_rig.Set.Voters).Next!.Set;
        Proposal old = _rig.Read();
        Assert.Equal((ConversationEnd.Moved, next), (old.End, old.Newer));
    }

    [Fact]
    public void Ballots_are_of_the_set_and_in_their_order()
    {
        Assert.Throws<ArgumentException>(() => new Proposal(_rig.Set, "k", null, new Ballot(2, 1, 7), new Ballot(2, 2, 7)));
        Assert.Throws<ArgumentException>(() => new Proposal(_rig.Set, "k", null, new Ballot(1, 2, 7), new Ballot(1, 2, 7)));
        Assert.Throws<ArgumentException>(() => new VoterChange(_rig.Set, _rig.Set.Voters, new Ballot(2, 1, 7)));
    }
}
