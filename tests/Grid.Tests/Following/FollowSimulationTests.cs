using Grid.Tests.Following.Simulated;
using Xunit;

namespace Grid.Tests.Following;

/// <summary>Runs the simulation of a link. <c>GRID_SEEDS</c> sets the number of seeds.</summary>
public sealed class FollowSimulationTests
{
    private static readonly Dictionary<string, Action<FollowSimulation>> Faults = new()
    {
        ["runner"] = static simulation => simulation.ReplaceRun(),
        ["primary"] = static simulation => simulation.FailOver(),
        ["power"] = static simulation => simulation.LosePower(),
    };

    [Fact]
    public void A_link_applies_each_change_once_under_random_faults()
    {
        List<FollowSimulation> runs = [];
        Seeds.Run(40, seed => runs.Add(Run(new FollowSimulation(seed) { HasSlowDisks = seed % 2 == 0 }, $"Seed {seed}")));
        Assert.Contains(runs, static run => run is { IsForced: true, Resumptions: > 0 });
        Assert.Contains(runs, static run => run is { IsForced: false, Resumptions: > 0 });
    }

    [Theory]
    [InlineData("runner")]
    [InlineData("primary")]
    [InlineData("power")]
    public void A_planned_promotion_loses_nothing_after_a_failure_at_any_step(string fault)
    {
        ulong seed = 1;
        FollowSimulation plain;
        while ((plain = Run(new FollowSimulation(seed) { HasRandomFaults = false }, $"Seed {seed}")) is not { IsForced: false, Steps: < 450 })
            seed++;
        for (int step = 1; step <= plain.Steps - FollowSimulation.StepsAfterEnd; step++)
            Run(new FollowSimulation(seed) { HasRandomFaults = false, Fault = (step, Faults[fault]) }, $"Seed {seed}, step {step}");
    }

    private static FollowSimulation Run(FollowSimulation simulation, string name)
    {
        using (simulation)
        {
            if (Record.Exception(simulation.Run) is { } failure)
                Assert.Fail($"{name}: {failure}");
        }

        return simulation;
    }
}
