using Grid.Replication.Consensus;
using Grid.Replication.Recovery;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the rules of a cache's recovery that its simulation doesn't model: orderly exits, and the epochs of lost shards.</summary>
public sealed class CacheRecoveryTests
{
    private const long Clock = 35_000;

    [Theory]
    [InlineData("b,c", "a", false)]
    [InlineData("b", "a", true)]
    [InlineData("b,c", "a,unlisted", true)]
    public void Silos_that_have_stopped_in_order_outnumber_nobody_while_DNS_still_lists_them(string exited, string members, bool isFenced)
    {
        Voter own = new(Guid.NewGuid(), "a");
        VoterSet set = VoterSet.First(Guid.NewGuid(), own);
        RecoverySurvey survey = new()
        {
            Set = set,
            Responses = new Dictionary<string, SurveyedSilo> { ["a"] = new(own.Id, set, set.Number, false, new RecoveryState(0, true)) },
            Refusing = [],
            Silent = ["b", "c"],
            Members = members.Split(','),
            Dead = ["b", "c"],
            Exited = exited.Split(','),
            Listed = ["a", "b", "c"],
            HasLookupFailed = false,
        };
        CacheRecovery recovery = new("a");

        recovery.Observe(survey, 0);
        recovery.Observe(survey, CacheRecovery.FenceMs);

        Assert.Equal(isFenced, recovery.IsOutnumbered);
    }

    [Fact]
    public void A_lost_shard_continues_above_all_earlier_fences_and_below_a_side_that_resumes_later()
    {
        for (long epoch = Clock, fences = 0; fences < 20; fences++)
        {
            long agreed = CacheRecovery.Raise(EpochRaise.AboveFailover, epoch, epoch, Clock, renewals: 0);
            long restarted = CacheRecovery.EpochAfterLoss(epochSeen: 0, Clock, CacheRecovery.RenewalsAbove(agreed, Clock));
            long resumed = CacheRecovery.Raise(EpochRaise.AboveRenewal, epoch, epoch, Clock, renewals: 0);

            Assert.InRange(restarted, epoch + 500, resumed - 100);
            epoch = resumed + (37 * fences);
        }
    }
}
