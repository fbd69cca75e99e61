using Grid.Replication;
using Grid.Storage;
using Grid.Tests.Nodes.Simulated;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Mutants.Tests;

/// <summary>Checks that the simulation of nodes detects each mutant in nodes.txt.</summary>
public sealed class NodeMutantTests(ITestOutputHelper output)
{
    /// <summary>The file that defines the mutants.</summary>
    public const string File = "nodes.txt";

    /// <summary>The number of seeds within which a mutant must be detected.</summary>
    private const int SeedsMax = 50;

    public static TheoryData<string> OfTheNode => [.. RegisterMutantTests.Names(File)];

    [Theory]
    [MemberData(nameof(OfTheNode))]
    public void The_simulation_finds_a_node_that(string name)
    {
        Mutant mutant = Enum.Parse<Mutant>(name);
        NodeScenario scenario = ScenarioOf(mutant);
        PagePool pages = new();
        for (ulong seed = 1; seed <= SeedsMax; seed++)
        {
            Replication.Mutants.Made = mutant;
            Exception? found = Record.Exception(() => NodeCluster.Run(seed, scenario, pages));
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            output.WriteLine(Assert.IsType<SimulationException>(found).Message);

            // The seed must pass without the mutant.
            NodeCluster.Run(seed, scenario, pages);
            return;
        }

        Assert.Fail($"{SeedsMax} seeds passed with the mutant.");
    }

    private static NodeScenario ScenarioOf(Mutant mutant) => mutant switch
    {
        Mutant.WaitsForSlowLink or Mutant.MergesShardsInResponse => NodeScenario.SlowCopy,
        Mutant.CountsFailedCall or Mutant.CreditsUnreceivedItems => NodeScenario.MixedVersions,
        >= Mutant.DecidesBeforeStoring => NodeScenario.WriteThrough,
        >= Mutant.InstallsStaleLoad => NodeScenario.WriteBehind,
        _ => NodeScenario.Takeovers,
    };
}
