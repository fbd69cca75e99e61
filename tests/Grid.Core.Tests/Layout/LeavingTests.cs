using CsCheck;
using Grid.Replication.Layout;
using Xunit;

namespace Grid.Core.Tests.Layout;

/// <summary>Checks that no shard is lost when several silos leave at once, as long as one silo stays.</summary>
public sealed class LeavingTests
{
    private const int Rounds = 300;

    private static readonly Gen<Case> Cases =
        from shards in Gen.Int[1, 48]
        from replicas in Gen.Int[0, 3]
        from silos in Gen.Int[2, 8]
        from leaving in Gen.Int[1, silos - 1]
        from moves in Gen.Int[1, 8]
        from seed in Gen.Int[0, 1_000_000]
        select new Case(shards, replicas, silos, leaving, moves, seed);

    [Fact]
    public void Three_of_four_silos_leave_and_the_last_one_has_everything()
    {
        World world = new(new Case(Shards: 64, Replicas: 2, Silos: 4, Leaving: 3, Moves: 8, Seed: 1));
        Assert.Contains(world.Shards, shard => !shard.InSync.Any(world.Stays));
        world.Run();
        Assert.All(world.Shards, shard => Assert.Contains(shard.InSync, world.Stays));
    }

    [Fact]
    public void Every_shard_gets_one_copy_on_a_remaining_silo_before_any_other_copy_starts() => Cases.Sample(
        @case => new World(@case).Run((before, steps, world) =>
        {
            if (!before.Any(shard => !shard.InSync.Any(world.Stays)))
                return;
            foreach ((ShardPresent shard, ShardStep step) in steps)
            {
                int begun = (step.Want ?? []).Count(silo => !shard.InSync.Contains(silo));
                Assert.True(begun <= (shard.InSync.Any(world.Stays) ? 0 : 1), $"Shard {shard.Shard} gets {begun} new copies while others are on no silo that stays.");
            }
        }),
        iter: Rounds);

    [Fact]
    public void Every_shard_ends_with_as_many_copies_on_remaining_silos_as_possible_and_no_pending_move() => Cases.Sample(
        @case =>
        {
            World world = new(@case);
            world.Run();
            int copies = Math.Min(@case.Replicas + 1, @case.Silos - @case.Leaving);
            Assert.All(world.Shards, shard =>
            {
                Assert.True(world.Stays(shard.Primary), $"The primary of shard {shard.Shard} leaves.");
                Assert.Equal(copies, shard.InSync.Count(world.Stays));
            });
        },
        iter: Rounds);

    [Fact]
    public void Silos_that_cannot_take_some_shards_delay_no_others_and_those_shards_move_elsewhere() => Cases.Where(static @case => @case.Silos - @case.Leaving >= 2).Sample(
        @case =>
        {
            World world = new(@case) { Refuses = (shard, silo) => silo == World.NameOf(@case.Silos - 1) && shard % 3 != 0 };
            world.RunUntil(() => world.Shards.All(shard => shard.InSync.Any(world.Stays)));
        },
        iter: Rounds);

    [Fact]
    public void If_only_a_drained_silo_remains_it_takes_the_shards()
    {
        LayoutSilo[] silos = [new("s0", "", 100, Draining: true) { Leaving = true }, new("s1", "", 100, Draining: true)];
        ShardPlaces plan = Assert.Single(LayoutPlanner.Plan([new ShardPlaces("s0", ["s0"])], 0, silos, balance: false));
        Assert.Equal(("s1", "s1"), (plan.Primary, Assert.Single(plan.Copies)));
        Assert.Empty(LayoutSilo.Staying([silos[0]]));
    }

    [Fact]
    public void Awaited_copies_are_rebuilt_only_if_too_few_remain()
    {
        LayoutSilo[] silos = [new("s0", "", 100, Draining: true) { Leaving = true, Returns = true }, new("s1", "", 100, Draining: false), new("s2", "", 100, Draining: false)];
        ShardPresent[] shards = [new(0, "s1", ["s0", "s1"], ["s0"], null, 1), new(1, "s0", ["s0"], [], null, 1)];
        MoveSchedule moves = new() { EnoughCopies = 1 };
        Assert.Equal(1, Assert.Single(moves.Next(shards, 1, silos, balance: false, 8, 1, out _)).Shard.Shard);

        moves = new MoveSchedule { EnoughCopies = 2 };
        moves.Next(shards, 1, silos, balance: false, 8, 1, out _);
        Assert.Equal(2, moves.Left);

        silos[0] = silos[0] with { Returns = false };
        moves = new MoveSchedule { EnoughCopies = 1 };
        moves.Next(shards, 1, silos, balance: false, 8, 1, out _);
        Assert.Equal(2, moves.Left);
    }

    private sealed record Case(int Shards, int Replicas, int Silos, int Leaving, int Moves, int Seed);

    /// <summary>
    /// A cluster model. Primaries follow the plan and keep as many replicas as they can, machines copy a few shards per second, and leaving
    /// silos hand their primaries to any remaining silo.
    /// </summary>
    private sealed class World
    {
        private const int SecondsMax = 2000;
        private readonly Case _case;
        private readonly Random _randomState;
        private readonly LayoutSilo[] _silos;
        private readonly MoveSchedule _moves = new();
        private readonly Dictionary<int, long> _askedAtMs = [];
        private long _nowMs = 1;

        public World(Case @case)
        {
            _case = @case;
            _randomState = new Random(@case.Seed);
            _silos = [.. Enumerable.Range(0, @case.Silos).Select(i => new LayoutSilo(NameOf(i), "", 100, Draining: i < @case.Leaving) { Leaving = i < @case.Leaving })];
            Shards = [.. Enumerable.Range(0, @case.Shards).Select(shard =>
            {
                string[] copies = [.. _silos.Select(static silo => silo.Silo).OrderBy(_ => _randomState.Next()).Take(@case.Replicas + 1)];
                return new ShardPresent(shard, copies[0], copies, copies[1..], null, _randomState.Next(1, 1000));
            })];
        }

        public ShardPresent[] Shards { get; }

        public Func<int, string, bool> Refuses { get; init; } = static (_, _) => false;

        public static string NameOf(int silo) => $"s{silo}";

        public bool Stays(string silo) => _silos.Any(one => one.Silo == silo && !one.Leaving);

        public void Run(Action<ShardPresent[], IReadOnlyList<(ShardPresent Shard, ShardStep Step)>, World>? check = null) => RunUntil(() => _moves.Left == 0, check);

        public void RunUntil(Func<bool> isDone, Action<ShardPresent[], IReadOnlyList<(ShardPresent Shard, ShardStep Step)>, World>? check = null)
        {
            for (int second = 0; second < SecondsMax; second++)
            {
                ShardPresent[] before = [.. Shards];
                var steps = _moves.Next(before, _case.Replicas, _silos, balance: false, _case.Moves, _nowMs, out _);
                if (isDone())
                    return;
                check?.Invoke(before, steps, this);
                foreach ((ShardPresent present, ShardStep step) in steps)
                {
                    if (step.Want is not { } want)
                        continue;
                    _askedAtMs[present.Shard] = _nowMs;
                    Shards[present.Shard] = Shards[present.Shard] with { Wanted = [.. want], Linked = [.. Shards[present.Shard].Linked.Union(want)] };
                }

                Copy();
                for (int shard = 0; shard < Shards.Length; shard++)
                {
                    bool wasSafe = Shards[shard].InSync.Any(Stays);
                    Shards[shard] = HandOver(Drop(Shards[shard]));
                    Assert.True(!wasSafe || Shards[shard].InSync.Any(Stays), $"Shard {shard} has lost its copy on a silo that stays.");
                }

                _nowMs += 1000;
            }

            Assert.Fail($"{_moves.Left} shards have not arrived: {string.Join("; ", Shards.Select(shard => $"{shard.Shard}: {shard.Primary} [{string.Join(" ", shard.InSync)}]"))}");
        }

        /// <summary>Completes a few of the requested copies per second, in request order.</summary>
        private void Copy()
        {
            (int Shard, string Silo)[] asked = [.. Shards.SelectMany(static shard => (shard.Wanted ?? []).Where(silo => !shard.InSync.Contains(silo)).Select(silo => (shard.Shard, silo)))];
            foreach ((int shard, string silo) in asked.Where(copy => !Refuses(copy.Shard, copy.Silo)).OrderBy(copy => _askedAtMs.GetValueOrDefault(copy.Shard)).Take(2))
                Shards[shard] = Shards[shard] with { InSync = [.. Shards[shard].InSync, silo] };
        }

        private ShardPresent Drop(ShardPresent shard)
        {
            string? surplus = shard.Wanted is null ? null : shard.InSync.FirstOrDefault(silo => silo != shard.Primary && !shard.Wanted.Contains(silo));
            return surplus is null || shard.InSync.Count - 1 <= _case.Replicas
                ? shard
                : shard with { InSync = [.. shard.InSync.Where(silo => silo != surplus)], Linked = [.. shard.Linked.Where(silo => silo != surplus)] };
        }

        private ShardPresent HandOver(ShardPresent shard)
        {
            string[] receivers = [.. shard.InSync.Where(Stays)];
            if (Stays(shard.Primary) || receivers.Length == 0 || _randomState.Next(3) == 0)
                return shard;
            string receiver = receivers[_randomState.Next(receivers.Length)];
            return shard with { Primary = receiver, Wanted = null, Linked = [.. shard.InSync.Where(silo => silo != receiver)] };
        }
    }
}
