using System.Collections.Immutable;
using CsCheck;
using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Core.Tests.Consensus;

/// <summary>Tests the choice of voters as silos join and leave.</summary>
public sealed class VoterPlanTests
{
    private static readonly Voter[] Silos = [.. Enumerable.Range(1, 9).Select(static i => new Voter(new Guid(i, 0, 0, new byte[8]), $"10.0.0.{i}:1"))];

    [Fact]
    public void One_silo_votes_alone_and_a_second_one_changes_nothing()
    {
        Assert.Null(Plan([1], able: [1]));
        Assert.Null(Plan([1], able: [1, 2]));
    }

    [Fact]
    public void The_voter_set_grows_from_one_to_three_to_five_and_shrinks_again()
    {
        Assert.Equal([1, 2, 3], Plan([1], able: [1, 2, 3]));
        Assert.Null(Plan([1, 2, 3], able: [1, 2, 3, 4, 5]));
        Assert.Equal([1, 2, 3, 4, 5], Plan([1, 2, 3], able: [1, 2, 3, 4, 5], wanted: 5));
        Assert.Equal([1, 2, 4], Plan([1, 2, 3, 4, 5], able: [1, 2, 4, 5], wanted: 5));
        Assert.Equal([2, 4, 5], Plan([1, 2, 4], able: [2, 4, 5]));
    }

    [Theory]
    [InlineData(1, 2, 3, false)]
    [InlineData(1, 3, 3, true)]
    [InlineData(1, 3, 1, false)]
    [InlineData(3, 5, 5, false)]
    public void A_set_is_too_small_only_if_it_could_tolerate_a_failure_but_does_not(int voters, int silos, int wanted, bool expected) =>
        Assert.Equal(expected, VoterPlan.IsTooSmall(SetOf([.. Enumerable.Range(1, voters)]), silos, wanted));

    [Fact]
    public void One_of_three_voters_may_leave_and_the_last_one_then_votes_alone()
    {
        Assert.Null(Plan([1, 2, 3], able: [1, 2]));
        Assert.Equal([2], Plan([1, 2, 3], able: [2]));
        Assert.Null(Plan([2], able: [2]));
    }

    [Fact]
    public void A_voter_that_may_return_keeps_its_vote_and_one_that_lost_its_state_is_a_new_voter()
    {
        Assert.Null(Plan([1, 2, 3], able: [1, 2, 4], expected: [3]));
        Assert.Equal([1, 2, 4], Plan([1, 2, 3], able: [1, 2, 4]));

        // If a voter must be removed, it is the absent one.
        Assert.Equal([2, 3, 4], Plan([1, 2, 3, 4, 5], able: [2, 3, 4], expected: [1], wanted: 5));
    }

    [Fact]
    public void The_only_voter_of_two_silos_keeps_its_vote_through_a_stall_but_not_when_it_leaves()
    {
        Assert.Null(Plan([1], able: [2], expected: [1]));
        Assert.Equal([2], Plan([1], able: [2]));
    }

    [Fact]
    public void Votes_are_spread_over_zones()
    {
        Voter[] silos = [In(1, "a"), In(2, "a"), In(3, "a"), In(4, "b"), In(5, "c")];
        Assert.Equal([1, 4, 5], Plan([1, 2, 3], silos));
        Assert.Null(Plan([1, 4, 5], silos));
        Assert.Equal([1, 2, 4], Plan([1], [In(1, "a"), In(2, "a"), In(3, "a"), In(4, "b")]));
    }

    [Fact]
    public void A_voter_that_has_moved_is_known_by_its_new_address()
    {
        Voter moved = Silos[0] with { Address = "10.1.1.1:1" };
        VoterSet set = SetOf([1, 2, 3]);
        Assert.Contains(moved, VoterPlan.Next(set, [moved, Silos[1], Silos[2]], [], 3)!.Value);
        Assert.Contains(moved, VoterPlan.Next(set, [moved, Silos[1]], [], 3)!.Value);
    }

    [Fact]
    public void A_plan_that_is_carried_out_is_the_last_one() =>
        Gen.Select(Gen.Int[0, 4].Array[9], Gen.Int[1, 511], Gen.Int[1, 511], Gen.Int[0, 511], Gen.Bool).Sample((zones, voters, alive, away, isLarge) =>
        {
            Voter[] all = [.. Silos.Select((silo, i) => silo with { Zone = zones[i] == 0 ? "" : $"z{zones[i]}" })];
            int wanted = isLarge ? 5 : 3;
            Voter[] able = Pick(all, alive);
            Guid[] expected = [.. Pick(all, away & ~alive).Select(static voter => voter.Id)];
            VoterSet set = VoterSet.First(Guid.Empty, all[0]).Next([.. Pick(all, voters)]);
            if (VoterPlan.Next(set, able, expected, wanted) is not { } next)
                return;
            Assert.True(next.Length % 2 == 1 && next.Length <= wanted, $"{next.Length} voters");
            Assert.Null(VoterPlan.Next(set.Next(next), able, expected, wanted));
        });

    private static Voter[] Pick(Voter[] from, int bits) => [.. from.Where((_, i) => (bits >> i & 1) == 1)];

    private static Voter In(int silo, string zone) => Silos[silo - 1] with { Zone = zone };

    private static VoterSet SetOf(int[] voters) => VoterSet.First(Guid.Empty, Silos[0]).Next([.. voters.Select(static i => Silos[i - 1])]);

    private static IEnumerable<int>? Plan(int[] present, int[] able, int[]? expected = null, int wanted = 3) =>
        Numbers(VoterPlan.Next(SetOf(present), [.. able.Select(static i => Silos[i - 1])], [.. (expected ?? []).Select(static i => Silos[i - 1].Id)], wanted));

    private static IEnumerable<int>? Plan(int[] present, Voter[] able) =>
        Numbers(VoterPlan.Next(SetOf(present) with { Voters = [.. present.Select(i => able.First(voter => voter.Id == Silos[i - 1].Id))] }, able, [], 3));

    private static IEnumerable<int>? Numbers(ImmutableArray<Voter>? voters) => voters?.Select(static voter => Array.FindIndex(Silos, silo => silo.Id == voter.Id) + 1);
}
