using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Core.Tests.Consensus;

/// <summary>Tests how one voter set succeeds another, and which state it inherits.</summary>
public sealed class VoterChangeTests
{
    [Fact]
    public void One_voter_becomes_three_with_all_that_it_has()
    {
        VoterRig rig = new(1);
        RegisterValue written = rig.Write(VoterRig.NewWrite(null)).Value!;
        VoterChange change = rig.Change(rig.Set.Voters[0], rig.Add(), rig.Add());
        Assert.Equal(["ReadRequest", "HaltRequest", "SucceedRequest", "InstallRequest"], rig.Rounds);
        Assert.Equal(ConversationEnd.Done, change.End);
        rig.Set = change.Next!.Set;
        rig.Away.Add(rig.Set.Voters[0]);
        Assert.Equal(written, rig.Read().Value);
        Assert.Equal(["ReadRequest"], rig.Rounds);
    }

    [Fact]
    public void Nothing_is_halted_for_unreachable_voters()
    {
        VoterRig rig = new(3);
        Voter there = rig.Add(), away = rig.Add(), foreign = rig.Add() with { Id = Guid.NewGuid() };
        rig.Away.Add(away);
        Assert.Equal(ConversationEnd.Unreachable, rig.Change(rig.Set.Voters[0], there, away).End);
        Assert.Equal(ConversationEnd.Unreachable, rig.Change(rig.Set.Voters[0], there, foreign).End);

        // A quorum of the remaining voters must be available too.
        rig.Away.Add(rig.Set.Voters[2]);
        Assert.Equal(ConversationEnd.Unreachable, rig.Change(rig.Set.Voters[1], rig.Set.Voters[2]).End);
        Assert.Equal(ConversationEnd.Done, rig.Read().End);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Any_proposer_completes_an_abandoned_voter_change(int rounds)
    {
        VoterRig rig = new(3);
        RegisterValue written = rig.Write(VoterRig.NewWrite(null)).Value!;
        Voter[] wanted = [rig.Add(), rig.Add(), rig.Add()];
        rig.Run(new VoterChange(rig.Set, [.. wanted], rig.NextBallot()), rounds);
        Assert.NotEqual(ConversationEnd.Done, rig.Read().End);
        VoterChange second = rig.Change(rig.Set.Voters);
        Assert.Equal(ConversationEnd.Done, second.End);

        // Once the first proposer's set has been accepted, it is the only possible successor.
        Assert.Equal(rounds == 2 ? rig.Set.Voters : wanted, second.Next!.Set.Voters);
        rig.Set = second.Next.Set;
        Assert.Equal(written, rig.Read().Value);
    }

    [Fact]
    public void Concurrent_voter_changes_end_with_the_same_set()
    {
        VoterRig rig = new(3);
        Voter mine = rig.Add(), yours = rig.Add();
        VoterChange first = new(rig.Set, [mine], rig.NextBallot()), second = new(rig.Set, [yours], rig.NextBallot());
        rig.Run(first, rounds: 2);
        rig.Run(second, rounds: 3);
        Assert.Equal(ConversationEnd.Preempted, rig.Run(first).End);
        Assert.Equal(ConversationEnd.Done, rig.Run(second).End);
        Assert.Equal([yours], rig.Change(mine).Newer?.Voters ?? rig.Change(rig.Set.Voters).Next!.Set.Voters);
    }

    [Fact]
    public void Every_quorum_reports_the_chosen_value()
    {
        VoterRig rig = new(5);
        RegisterValue written = rig.Write(VoterRig.NewWrite(null)).Value!;
        rig.Away.UnionWith(rig.Set.Voters.Take(2));
        RegisterValue next = rig.Write(VoterRig.NewWrite(written)).Value!;
        rig.Away.Clear();
        rig.Away.UnionWith(rig.Set.Voters.TakeLast(2));
        VoterChange change = rig.Change(rig.Set.Voters);
        Assert.Equal(next, Assert.Single(change.Next!.Contents).Value);
    }

    [Fact]
    public void A_returning_voter_is_installed_with_the_current_contents()
    {
        VoterRig rig = new(3);
        rig.Away.Add(rig.Set.Voters[2]);
        rig.Set = rig.Change(rig.Set.Voters).Next!.Set;
        RegisterValue written = rig.Write(VoterRig.NewWrite(null)).Value!;
        rig.Away.Clear();
        Assert.Equal(1, rig.Voting(rig.Set.Voters[2]).Set!.Number);
        Assert.Equal(ConversationEnd.Done, rig.Run(new VoterInstall(rig.Set, waitsForAll: true)).End);
        rig.Away.Add(rig.Set.Voters[0]);
        Assert.Equal(written, rig.Read().Value);
        Assert.Equal(["ReadRequest"], rig.Rounds);
    }

    [Fact]
    public void A_set_without_installed_voters_is_unusable()
    {
        VoterRig rig = new(3);
        VoterSet next = rig.Set.Next(rig.Set.Voters);
        Assert.Equal(ConversationEnd.Behind, rig.Run(new VoterInstall(next, waitsForAll: false)).End);
        Assert.Equal(ConversationEnd.Behind, rig.Run(new Proposal(next, "k", null, new Ballot(2, 1, 7), new Ballot(2, 2, 7))).End);
    }

    [Fact]
    public void A_renewal_outranks_any_decision_of_the_old_voters_and_binds_silos_that_have_seen_it()
    {
        VoterRig rig = new(3);
        RegisterValue kept = rig.Write(VoterRig.NewWrite(null)).Value!;
        (Voter firstVoter, VoterSet old) = (rig.Set.Voters[0], rig.Set);
        VoterSet renewed = old.Renewed(firstVoter);
        Succession begins = Succession.Of(renewed, ((ContentsAnswer)rig.Ask(new VoterCall(0, firstVoter, old, new CopyRequest()))).Contents);
        rig.Ask(new VoterCall(0, firstVoter, renewed, new InstallRequest(begins)));

        // The other voters are unaware of the renewal. They continue, and the renewed set lacks the values that they accept.
        rig.Away.Add(firstVoter);
        Assert.Equal(2, rig.Write(VoterRig.NewWrite(kept)).Value!.Version);
        rig.Away.Clear();
        Assert.Equal((ConversationEnd.Moved, renewed), (rig.Change(old.Voters).End, rig.Change(old.Voters).Newer));
        rig.Set = renewed;
        Assert.Equal(kept, rig.Read().Value);
        Assert.Equal((1L, 2L), (renewed.Renewals, renewed.Next(old.Voters).Renewed(firstVoter).Renewals));
        Assert.NotEqual(renewed.Number, old.Renewed(old.Voters[1]).Number);
    }
}
