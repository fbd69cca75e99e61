using Grid.Histories;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs transactions across shards in the simulation. <c>GRID_SEEDS</c> and <c>GRID_FROM</c> select other seeds.</summary>
public sealed class TransactionSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 5;
    private const int CrashSeeds = 20;

    /// <summary>Fewer steps would mean that the test no longer sees the protocol's progress.</summary>
    private const int MinSteps = 15;

    public static TheoryData<CrashedParty> Parties => [.. Enum.GetValues<CrashedParty>()];

    [Theory]
    [MemberData(nameof(Parties))]
    public void A_transaction_takes_effect_once_and_leaves_no_lock_after_a_failure_at_any_step_of(CrashedParty party)
    {
        PagePool pages = new();
        Seeds.Run(1, seed =>
        {
            int step = 0;
            for (; Interrupt(seed, step) is { } call; step++)
                Assert.True(party == CrashedParty.Client || call.Outcome == HistoryOutcome.Done, $"Seed {seed}, step {step}: {call}");
            output.WriteLine($"Seed {seed} has {step} steps.");
            Assert.True(step >= MinSteps, $"Seed {seed} has only {step} steps.");
        });

        SimCall? Interrupt(ulong seed, int step)
        {
            TransactionCrash crash = new(party, step);
            Simulator.Run(seed, crash.Plan, pages: pages);
            return crash.Interrupted;
        }
    }

    [Theory]
    [InlineData(
        FaultProfile.Transactions, "PartAborted", "MessageValidated", "MessageConflict", "DirectRead", "UnfetchedRead", "LocalValidation")]
    [InlineData(FaultProfile.TransactionFailovers, "PartAborted", "Coup")]
    [InlineData(FaultProfile.PersistedTransactions, "Restored")]
    [InlineData(FaultProfile.TransactionLosses, "LossAccepted")]
    public void Transactions_are_atomic_and_strictly_serializable_and_leave_no_lock(string profile, params string[] events)
    {
        SeedRun run = SeedRun.Pass(output, RandomSeeds, plan => FaultProfile.For(profile, plan));
        run.Expect(timesPerSeed: 0.5, [.. events, "PartApplied"]);
    }

    [Theory]
    [InlineData(FaultProfile.Kills, "KilledAll")]
    [InlineData(FaultProfile.Crashes, "PowerLostByAll")]
    public void A_crash_of_all_silos_tears_no_transaction_and_a_kill_loses_no_write(string profile, string crash)
    {
        SeedRun run = SeedRun.Pass(output, CrashSeeds, plan => FaultProfile.For(profile, plan));
        run.Expect(timesPerSeed: 0.5, crash, "Restored", "PartApplied", "Written", "Flushed");
    }
}
