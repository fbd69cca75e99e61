using Grid.Replication.Consensus;
using Grid.Replication.Recovery;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the rules of a cache's recovery that its simulation doesn't model: closed ports, contact, and epochs.</summary>
public sealed class CacheRecoveryTests
{
    private const long Clock = 35_000;

    [Theory]
    [InlineData("member", true)]
    [InlineData("", false)]
    public void A_closed_port_on_this_machine_accounts_for_a_member(string vacant, bool renews)
    {
        Voter own = new(Guid.NewGuid(), "own");
        VoterSet set = VoterSet.First(Guid.NewGuid(), new Voter(Guid.NewGuid(), "voter"));
        RecoverySurvey survey = new(
            new Dictionary<string, SurveyedSilo>
            {
                ["own"] = new(own.Id, set, VotesIn: 0, IsLeaving: false, new RecoveryState(0, KnowsCluster: true)),
                ["voter"] = new(Guid.NewGuid(), Set: null, VotesIn: 0, IsLeaving: false, new RecoveryState(RecoveryState.AnySet, false)),
            },
            Vacant: [vacant],
            Members: new Dictionary<string, string> { ["own@1"] = "own", ["voter@1"] = "voter", ["member@1"] = "member" },
            Dead: []);

        Assert.Equal(renews, new CacheRecovery("own", set, new ExitWitness()).Observe(survey, hasCopies: false));
    }

    [Theory]
    [InlineData(false, 0, false, 0)]
    [InlineData(true, 1500, false, 0)]
    [InlineData(true, 0, true, 1)]
    public void A_silo_is_out_of_contact_until_it_has_caught_up(bool isWorking, long silenceMs, bool isSuspect, int toleratedChecks)
    {
        ContactCheck check = new(replicaTimeoutMs: 3000);
        Assert.True(check.Update(isWorking: true, silenceMs: 1499, isSuspect: false, nowMs: 0));
        for (int tolerated = 0; tolerated < toleratedChecks; tolerated++)
            Assert.True(check.Update(isWorking, silenceMs, isSuspect, nowMs: 1000));

        Assert.False(check.Update(isWorking, silenceMs, isSuspect, nowMs: 2000));
        Assert.False(check.Update(isWorking: true, silenceMs: 0, isSuspect: false, nowMs: 1999 + ContactCheck.CatchUpMs));
        Assert.True(check.Update(isWorking: true, silenceMs: 0, isSuspect: false, nowMs: 2000 + ContactCheck.CatchUpMs));
    }

    [Fact]
    public void A_shard_of_which_nothing_remains_continues_well_above_the_surviving_ones()
    {
        for (long epoch = Clock; epoch < Clock + 5000; epoch += 37)
        {
            long restarted = CacheRecovery.EpochAfterLoss(epochSeen: 0, Clock, CacheRecovery.RenewalsAbove(epoch, Clock));
            Assert.InRange(restarted, epoch + 500, epoch + 1500);
        }
    }
}
