using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the simulation with clients whose batches and direct reads all travel in grain calls.</summary>
public sealed class GrainCarrierTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData("")]
    [InlineData("ReadsWithoutLease")]
    [InlineData(FaultProfile.Callers)]
    [InlineData(FaultProfile.Transactions)]
    public void All_invariants_hold_through_the_fronts(string profile) => SeedRun
        .Pass(output, seeds: 4, plan => FaultProfile.For(profile, plan) with { Paths = [ClientPath.Fronts] })
        .Expect(timesPerSeed: 0.5, "BundleOfBatches", "BundleOfReads", "Collect", "DirectRead");
}
