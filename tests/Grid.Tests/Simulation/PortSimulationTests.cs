using Grid.Tests.Simulation.Port;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the Redis port in the simulation. <c>GRID_SEEDS</c> and <c>GRID_FROM</c> select other seeds.</summary>
public sealed class PortSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 4;

    /// <summary>The events that most runs must have, so that the test cannot pass without exercising the port.</summary>
    private static readonly string[] Events =
    [
        "PortChecked", "PortCommand", "PortExec", "PortWatched", "PortScript", "PortBLPOP", "PortBRPOP", "PortBLMOVE", "PortINDETERMINATE",
        "PortFlagSeen", "StepDown",
    ];

    [Fact]
    public void Redis_commands_are_atomic_and_ordered_and_take_effect_once_through_failovers()
    {
        SeedRun.Pass(output, RandomSeeds, Plan).Expect(timesPerSeed: 0.5, Events);
    }

    [Fact]
    public void Pipelined_scripts_and_transactions_keep_their_order_for_every_reader() =>
        SeedRun.Pass(output, seeds: 3, static plan => FaultProfile.For(FaultProfile.RedisChains, plan))
            .Expect(timesPerSeed: 0.5, "PortChecked", "PortGroup", "PortChainRead", "StepDown");

    [Fact]
    public void The_same_holds_for_scripts_that_follow_chains_of_keys() =>
        SeedRun.Pass(output, seeds: 3, static plan => PortWorkload.AddTo(Plan(plan), hasWalks: true))
            .Expect(timesPerSeed: 0.5, "PortChecked", "PortScript", "LateFetch", "StepDown");

    /// <summary>Tables and bit masks of shards change their behavior beyond 64.</summary>
    [Fact]
    public void The_same_holds_with_more_shards_than_a_default_cluster_has() =>
        SeedRun.Pass(output, seeds: 1, static plan => Plan(plan) with { Shards = 70, Clients = 2, ThinkMs = 10, ChaosMs = 1500 })
            .Expect(timesPerSeed: 0, "PortChecked", "PortFlagSeen", "StepDown");

    private static SimPlan Plan(SimPlan plan) => FaultProfile.For(FaultProfile.RedisPort, plan);
}
