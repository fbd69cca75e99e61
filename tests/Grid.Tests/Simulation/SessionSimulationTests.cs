using Xunit;

namespace Grid.Tests.Simulation;

public sealed class SessionSimulationTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData("")]
    [InlineData(FaultProfile.Power)]
    [InlineData(FaultProfile.Transactions)]
    public void No_retry_is_applied_twice_although_each_copy_ends_sessions_at_its_own_time(string profile)
    {
        SeedRun run = SeedRun.Pass(output, seeds: 4, plan => FaultProfile.ShortSessions(FaultProfile.For(profile, plan)));
        run.Expect(timesPerSeed: 0, "ResultSessionExpired");
    }

    [Fact]
    public void A_delta_sync_carries_ended_sessions() =>
        SeedRun.Pass(output, seeds: 4, static plan => FaultProfile.For(FaultProfile.Deltas, plan) with { HasShortSessions = true });
}
