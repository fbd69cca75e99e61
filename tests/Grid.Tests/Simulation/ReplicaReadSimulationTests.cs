using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Checks linearizability and strict serializability while replicas answer reads. The output reports how many they answered.</summary>
public sealed class ReplicaReadSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 20;
    private const int SeedsPerProfile = 2;

    public static TheoryData<string> Profiles => [.. FaultProfile.ForReaders];

    [Fact]
    public void Reads_at_replicas_are_linearizable_under_any_fault()
    {
        SeedRun run = SeedRun.Pass(output, RandomSeeds, static plan => FaultProfile.For(FaultProfile.ReplicaReads, plan));
        run.Expect(timesPerSeed: 20, "ReplicaRead");
        run.Expect(timesPerSeed: 1, "ReplicaReadDeclined", "RemoteReplicaRead", "KeyLinearizable");
        TestContext.Current.SendDiagnosticMessage($"Simulation, with {run.Counts["ReplicaRead"]} reads at replicas: {run.Cost}");
    }

    [Theory]
    [MemberData(nameof(Profiles))]
    public void Every_invariant_holds_with_reads_at_replicas_in_the_profile(string profile) =>
        SeedRun.Pass(output, SeedsPerProfile, plan => FaultProfile.For(FaultProfile.WithReaders(profile), plan))
            .Expect(timesPerSeed: 0, "ReplicaRead");
}
