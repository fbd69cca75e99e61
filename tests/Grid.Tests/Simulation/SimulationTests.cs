using Grid.Client;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>
/// Runs the simulation over many seeds. <c>GRID_SEEDS=n</c> runs n seeds starting at <c>GRID_FROM</c>, and <c>GRID_SEED=s</c> runs only
/// seed s. Add <c>GRID_WEATHER=mistake</c> to use the fault profile of that mutant.
/// </summary>
public sealed class SimulationTests(ITestOutputHelper output)
{
    /// <summary>The number of random plans. The nightly run uses more.</summary>
    private const int SeedsInCi = 150;

    private const int SeedsInOnePart = 250;
    private const int SeedsWithWishes = 50;
    private const int SeedsWithLosses = 20;
    private const int SeedsWithZstd = 35;
    private const int SeedsOfFounding = 8;
    private const int SeedsInQuiet = 15;
    private const int SeedsWithDisks = 20;
    private const int SeedsWithPauses = 20;
    private const int SeedsWithCommands = 12;
    private const int SeedsOfCallers = 40;
    private const int SeedsInEachWeather = 2;
    private const int BrokenMax = 5;

    /// <summary>The seeds, split into parts that are short enough not to look like a hang.</summary>
    public static TheoryData<long, long> Parts
    {
        get
        {
            long? one = SeedRun.Setting("GRID_SEED");
            long from = one ?? SeedRun.Setting("GRID_FROM") ?? 1, seeds = one is null ? SeedRun.Setting("GRID_SEEDS") ?? SeedsInCi : 1;
            TheoryData<long, long> parts = [];
            for (long done = 0; done < seeds; done += SeedsInOnePart)
                parts.Add(from + done, Math.Min(SeedsInOnePart, seeds - done));
            return parts;
        }
    }

    public static TheoryData<string> Weathers => [.. Weather.All];

    [Theory]
    [MemberData(nameof(Parts))]
    public void Whatever_goes_wrong_no_acknowledged_write_is_lost_and_all_copies_end_equal(long from, long seeds)
    {
        string weather = Environment.GetEnvironmentVariable("GRID_WEATHER") ?? "";
        SeedRun run = new((ulong)from, seeds, plan => Weather.For(weather, plan));
        Pass(run);
        TestContext.Current.SendDiagnosticMessage($"Simulation, from seed {from} on: {run.Cost}");

        // A checker that abandons most histories as too long proves nothing.
        Assert.True(weather != "" || seeds < SeedsInCi || run.Counts.GetValueOrDefault("KeyGaveUp") <= run.Counts["KeyLinearizable"] / 1000, $"{run}");
    }

    [Fact]
    public void Wherever_replicas_are_wanted_no_acknowledged_write_is_lost_and_all_come_to_where_they_are_wanted()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsWithWishes, plan => Weather.For(Weather.Wishes, plan));
        Pass(run);
        TestContext.Current.SendDiagnosticMessage($"Simulation, where replicas are wanted here and there: {run.Cost}");
    }

    [Fact]
    public void After_a_loss_that_was_accepted_the_shard_goes_on_in_a_new_line_of_data_and_nothing_of_the_old_one_mixes_with_it()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsWithLosses, plan => Weather.For(Weather.Losses, plan));
        Pass(run);
        Assert.True(run.Counts["LossAccepted"] > run.Done / 2, $"{run}");
        TestContext.Current.SendDiagnosticMessage($"Simulation, with losses that are accepted: {run.Cost}");
    }

    [Fact]
    public void Where_some_want_Zstandard_and_some_cannot_read_it_each_cohort_and_link_gets_what_all_of_it_decodes()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsWithZstd, static plan => plan with { Zstd = true });
        Pass(run);
        Assert.All(["SnapshotZstd", "SnapshotLz4", "SnapshotPlain"], codec => Assert.True(run.Counts.GetValueOrDefault(codec) > run.Done / 4, $"{run}"));
    }

    [Fact]
    public void A_shard_that_loses_its_first_primary_before_anything_was_written_begins_anew_and_no_write_is_lost()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsOfFounding, plan => Weather.For(Weather.Founding, plan));
        Pass(run);
        Assert.True(run.Counts["BegunAnew"] > run.Done / 2, $"{run}");
        TestContext.Current.SendDiagnosticMessage($"Simulation, with first primaries that are lost: {run.Cost}");
    }

    [Theory]
    [InlineData("")]
    [InlineData(Weather.Power)]
    public void Money_is_conserved_and_each_element_is_popped_once_through_failovers_and_full_syncs(string weather)
    {
        long seeds = SeedRun.Setting("GRID_SEEDS") ?? (weather == "" ? SeedsWithCommands : SeedsWithCommands / 3);
        SeedRun run = new(1, seeds, plan => Weather.For(weather, plan) with { Commands = true });
        Pass(run);
        Assert.True(run.Counts["IndexChecked"] > 10 * run.Done, $"{run}");
    }

    [Fact]
    public void Writes_that_wait_for_a_full_log_keep_their_order_and_are_applied_once() => Pass(new SeedRun(
        1,
        SeedRun.Setting("GRID_SEEDS") ?? 8,
        static plan => plan with
        {
            Commands = true,
            Primary = plan.Primary with { UncommittedBytesMax = 2 << 10, MaxLogStallMs = 300 },
        }));

    [Fact]
    public void Calls_that_are_not_awaited_take_effect_in_order_once_and_as_reported_on_every_path()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsOfCallers, plan => Weather.For(Weather.Callers, plan));
        Pass(run);
        Assert.All(
            [
                "GrainCall", "BundleOfSeveral", "PartialReply", "ConnectionRead", "ConnectionFault", "DirectRead",
                "CompletedSynchronously", "ExecutedInline", "ExecutedOnTurn", "OrderedRead", "ResultNotEnoughReplicas",
                nameof(OperationCanceledException), nameof(GridTimeoutException), nameof(GridIndeterminateException),
            ],
            what => Assert.True(run.Counts.GetValueOrDefault(what) > run.Done / 4, $"{what}: {run}"));
    }

    [Fact]
    public void A_long_procedure_is_atomic_whatever_happens_to_its_shard_meanwhile()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsOfCallers / 2, plan => Weather.For(Weather.Busy, plan));
        Pass(run);
        Assert.True(run.Counts["LongProcedure"] > run.Done / 2, $"{run}");
    }

    [Fact]
    public void With_enough_time_no_write_is_left_in_doubt()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsOfCallers / 4, static plan => Weather.For(Weather.Callers, plan) with
        {
            NemesisMs = 0,
            OwnKeys = 0,
            CallTimeoutMs = 25_000,
            Primary = plan.Primary with { ClientsMax = 4096, SessionsMax = 4096, SessionEntriesMax = 16_384, SessionEntriesTotalMax = 262_144 },
        });
        Pass(run);
        Assert.True(run.Counts["Surrendered"] > run.Done && !run.Counts.ContainsKey(nameof(GridIndeterminateException)), $"{run}");
    }

    [Fact]
    public void Copies_that_rest_are_in_time_for_whatever_goes_wrong()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsInQuiet, plan => Weather.For(Weather.Quiet, plan));
        Pass(run);
        Assert.True(run.Counts["Rested"] > 20 * run.Done, $"{run}");
        TestContext.Current.SendDiagnosticMessage($"Simulation, with copies that rest: {run.Cost}");
    }

    [Fact]
    public void Paused_and_partitioned_silos_are_suspended_and_resume_and_no_write_is_lost()
    {
        SeedRun run = new(1, SeedRun.Setting("GRID_SEEDS") ?? SeedsWithPauses, plan => Weather.For(Weather.Pauses, plan));
        Pass(run);
        Assert.All(
            ["Suspended", "Resumed", "DeposedWhilePaused", "DeadAfterPause"],
            what => Assert.True(run.Counts.GetValueOrDefault(what) > run.Done / 4, $"{what}: {run}"));
    }

    [Theory]
    [InlineData(Weather.Power)]
    [InlineData(Weather.BadDisks)]
    public void When_all_silos_lose_power_shards_go_on_from_disk_and_nothing_that_was_promised_to_be_there_is_missing(string weather)
    {
        SeedRun run = new(SeedRun.Setting("GRID_FROM") is { } from ? (ulong)from : 1, SeedRun.Setting("GRID_SEEDS") ?? SeedsWithDisks, plan => Weather.For(weather, plan));
        Pass(run);
        Assert.All(["Persisted", "Restored"], what => Assert.True(run.Counts.GetValueOrDefault(what) > run.Done, $"{run}"));
        TestContext.Current.SendDiagnosticMessage($"Simulation, with disks and losses of power, {weather}: {run.Cost}");
    }

    [Theory]
    [MemberData(nameof(Weathers))]
    public void Without_a_mistake_seeds_pass_in_the_weather_of(string mistake) => Pass(new SeedRun(1, SeedsInEachWeather, plan => Weather.For(mistake, plan)));

    [Fact]
    public void Many_weathers_differ() => Assert.True(Weathers.Count > 20, $"Only {Weathers.Count} weathers differ.");

    [Fact]
    public void A_seed_gives_the_same_run_whatever_ran_before_it()
    {
        PagePool used = new();
        Simulator.Run(7, pages: used);
        for (ulong seed = 1; seed <= 6; seed++)
        {
            Func<SimPlan, SimPlan>? change = seed % 2 == 0 ? null : static plan => Weather.For(Weather.Busy, plan) with { OwnKeys = 0.5, Commands = true };
            Simulator.Outcome first = Simulator.Run(seed, change), second = Simulator.Run(seed, change, pages: used);
            Assert.Equal((first.Steps, first.VirtualMs, first.Fingerprint), (second.Steps, second.VirtualMs, second.Fingerprint));
        }
    }

    /// <summary>Runs the seeds and fails with the violations found.</summary>
    private void Pass(SeedRun run)
    {
        run.Go(BrokenMax);
        output.WriteLine(run.ToString());
        Assert.True(run.Broken.Count == 0, string.Join("\n\n", run.Broken.Values.Select((broken, i) => i == 0 ? broken.Message : string.Join('\n', broken.Message.Split('\n').Take(3)))));
    }
}
