using CsCheck;
using Grid.Replication.Layout;
using Xunit;

namespace Grid.Core.Tests.Layout;

/// <summary>Checks that the planner keeps silos within their memory, and that its moves come to an end.</summary>
public sealed class LayoutMemoryTests
{
    private const int Rounds = 300;

    private static readonly Gen<(int Replicas, LayoutSilo[] Silos, CopySize[] Sizes)> Clusters =
        from replicas in Gen.Int[0, 2]
        from silos in Gen.Select(Gen.Int[100, 1500], Gen.Int[0, 3], Gen.Int[1, 3]).Array[3, 7]
        from sizes in Gen.Select(Gen.Int[0, 100], Gen.Int[0, 4]).Array[8, 32]
        select (
            replicas,
            silos.Select((silo, i) => Silo(i, silo.Item1) with { Zone = $"z{silo.Item2}", Weight = 100 * silo.Item3 }).ToArray(),
            sizes.Select(static size => new CopySize(size.Item1, size.Item2 == 0 ? 0 : size.Item1)).ToArray());

    [Fact]
    public void No_silo_receives_a_copy_that_does_not_fit_and_the_moves_end() => Clusters.Sample(
        cluster =>
        {
            ShardPlaces[] layout = PlanWithoutMemory(cluster.Sizes, cluster.Replicas, cluster.Silos[1..]);
            for (int round = 0; ; round++)
            {
                ShardPlaces[] next = Plan(layout, cluster.Replicas, cluster.Silos);
                Assert.All(layout.Zip(next), static shard => Assert.True(shard.Second.Copies.Count >= shard.First.Copies.Count));
                Assert.All(cluster.Silos, silo => ExpectFits(silo, layout, next));
                if (layout.Zip(next).All(static shard => shard.First.Copies.SequenceEqual(shard.Second.Copies)))
                    return;
                Assert.True(round < 40, "The layout keeps changing.");
                layout = next;
            }
        },
        iter: Rounds);

    [Theory]
    [InlineData(10)]
    [InlineData(0)]
    public void A_small_silo_gives_away_what_it_cannot_hold(int nonEvictableBytes)
    {
        LayoutSilo[] silos = [Silo(0, 200), Silo(1, 1000), Silo(2, 1000), Silo(3, 1000)];
        ShardPlaces[] layout = PlanWithoutMemory([.. Enumerable.Repeat(new CopySize(10, nonEvictableBytes), 64)], replicas: 1, silos);

        Assert.Equal(32, CountOn("s0", layout));
        Assert.Equal(17, CountOn("s0", Plan(layout, replicas: 1, silos)));
    }

    [Fact]
    public void A_full_cache_is_balanced_onto_a_new_silo()
    {
        LayoutSilo[] silos = [.. Enumerable.Range(0, 9).Select(static i => Silo(i, 180))];
        ShardPlaces[] full = PlanWithoutMemory([.. Enumerable.Repeat(new CopySize(10, 0), 72)], replicas: 1, silos[1..]);

        Assert.All(silos, silo => Assert.Equal(16, CountOn(silo.Silo, Plan(full, replicas: 1, silos))));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(0)]
    public void A_drain_without_room_moves_only_last_copies(int replicas)
    {
        LayoutSilo[] silos = [Silo(0, 100), Silo(1, 100), Silo(2, 100)];
        ShardPlaces[] full = PlanWithoutMemory([.. Enumerable.Repeat(new CopySize(45, 45), 6 / (replicas + 1))], replicas, silos);

        ShardPlaces[] drained = Plan(full, replicas, [silos[0] with { Draining = true }, .. silos[1..]]);

        Assert.All(
            full.Zip(drained).Where(static shard => shard.First.Copies.Contains("s0")), static shard => Assert.Single(shard.Second.Copies));
        Assert.Equal(0, CountOn("s0", drained));
    }

    /// <summary>A shard with one copy would get its second one even above the limit, which stops writes.</summary>
    [Fact]
    public void Without_room_for_all_copies_each_shard_gets_a_second_before_any_gets_a_third()
    {
        LayoutSilo[] silos = [.. Enumerable.Range(0, 6).Select(static i => Silo(i, 560))];
        ShardPlaces[] layout = PlanWithoutMemory([.. Enumerable.Repeat(new CopySize(10, 10), 64)], replicas: 2, silos);

        ShardPlaces[] scaledIn = Plan(layout, replicas: 2, silos[..3]);

        Assert.Equal([2, 3], scaledIn.Select(static shard => shard.Copies.Count).Distinct().Order());
    }

    private static LayoutSilo Silo(int number, long capacity) => new($"s{number}", "", 100, Draining: false) { CapacityBytes = capacity };

    private static int CountOn(string silo, ShardPlaces[] layout) => layout.Count(shard => shard.Copies.Contains(silo));

    private static ShardPlaces[] Plan(ShardPlaces[] present, int replicas, LayoutSilo[] silos) =>
        [.. LayoutPlanner.Plan(present, replicas, silos).Select((places, shard) => places with { Size = present[shard].Size })];

    private static ShardPlaces[] PlanWithoutMemory(CopySize[] sizes, int replicas, LayoutSilo[] silos) => Plan(
        [.. sizes.Select(static size => new ShardPlaces("", []) { Size = size })],
        replicas,
        [.. silos.Select(static silo => silo with { CapacityBytes = 0 })]);

    /// <summary>The silo may have all of its old and new copies at the same time.</summary>
    private static void ExpectFits(LayoutSilo silo, ShardPlaces[] before, ShardPlaces[] after)
    {
        long held = before.Where(shard => shard.Copies.Contains(silo.Silo)).Sum(static shard => shard.Size.NonEvictableBytes);
        long received = before.Zip(after)
            .Where(shard => shard.Second.Copies.Except(shard.First.Copies).Contains(silo.Silo))
            .Sum(static shard => shard.First.Size.NonEvictableBytes);
        Assert.True(received == 0 || held + received <= CopySize.MaxFill * silo.CapacityBytes, $"{silo} has {held} + {received}.");
    }
}
