using Grid.Tests.Consensus.Simulated;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Runs the register simulation over many <see cref="Seeds"/>.</summary>
public sealed class RegisterSimulationTests
{
    /// <summary>The rarest mutant is detected after 294 seeds.</summary>
    private const int RandomSeeds = 700;

    [Fact]
    public void Under_any_fault_registers_are_linearizable_and_recover() =>
        Seeds.Run(RandomSeeds, static seed => RegisterSimulation.Run(seed));

    [Fact]
    public void A_seed_gives_the_same_run_each_time()
    {
        for (ulong seed = 1; seed <= 20; seed++)
            Assert.Equal(RegisterSimulation.Run(seed), RegisterSimulation.Run(seed));
    }
}
