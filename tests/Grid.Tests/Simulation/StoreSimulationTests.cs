using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs a keyspace with a backing store in the simulation.</summary>
public sealed class StoreSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 4;

    [Theory]
    [InlineData(FaultProfile.WriteBehind, "StepDown")]
    [InlineData(FaultProfile.WriteThrough, "StepDown")]
    [InlineData(FaultProfile.PersistedWriteBehind, "Restored")]
    [InlineData(FaultProfile.PersistedWriteThrough, "Restored")]
    public void A_faulty_database_loses_no_acknowledged_write_through_failovers_and_crashes(string profile, string failure)
    {
        SeedRun run = SeedRun.Pass(output, RandomSeeds, plan => FaultProfile.For(profile, plan));
        run.Expect(timesPerSeed: 50, "StoreCallDone");
        run.Expect(timesPerSeed: 1, "Deferred", "StoreFencedBatch", "StoreFencedEpoch");
        run.Expect(timesPerSeed: 0.5, failure, "Flushed", "StoreChecked");

        // Between power losses, a few seeds can pass without an invalid write-through reaching the database.
        if (profile != FaultProfile.PersistedWriteThrough)
            run.Expect(timesPerSeed: 1, "StoreRejected");
    }
}
