using Grid.Harness.Bench;
using Grid.Harness.Bench.Steady;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests the load and the options of <c>grid bench steady</c>.</summary>
public sealed class SteadyBenchTests
{
    private static readonly LoadBenchOptions Workload = new() { Duration = TimeSpan.FromMilliseconds(50) };
    private static readonly int Due = OpenLoad.DueTimes(2000, Workload.Duration, Workload.Seed).Count();

    [Fact]
    public void Calls_arrive_at_the_rate_with_exponential_gaps()
    {
        TimeSpan[] times = [.. OpenLoad.DueTimes(1000, TimeSpan.FromSeconds(20), seed: 1)];
        Assert.InRange(times.Length, 19_500, 20_500);
        double longGaps = times.Zip(times.Skip(1)).Count(static pair => (pair.Second - pair.First).TotalMilliseconds > 1);
        Assert.Equal(1 / Math.E, longGaps / times.Length, tolerance: 0.02);
        Assert.Empty(OpenLoad.DueTimes(0, TimeSpan.FromSeconds(20), seed: 1));
    }

    [Fact]
    public async Task A_stalled_server_gets_calls_up_to_the_limit_and_the_rest_fail()
    {
        TaskCompletionSource<LoadOutcome> reply = new();
        OpenLoad load = new(new Store(reply.Task), Workload, []) { MaxInFlight = 10 };
        Task run = load.RunAsync(2000, TestContext.Current.CancellationToken);
        Assert.True(SpinWait.SpinUntil(() => load.Failed == Due - 10, TimeSpan.FromMinutes(1)));
        Assert.False(run.IsCompleted);
        reply.SetResult(default);
        await run;
        Assert.Equal(10, load.Calls.Latencies.Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_miss_is_a_failure_unless_keys_expire(bool expires)
    {
        LoadBenchOptions workload = Workload with { Lifetime = expires ? TimeSpan.FromSeconds(1) : null };
        OpenLoad load = new(new Store(Task.FromResult(new LoadOutcome(1, 1, 0))), workload, []);
        await load.RunAsync(2000, TestContext.Current.CancellationToken);
        Assert.Equal(expires ? 0 : Due, load.Failed);
    }

    [Fact]
    public void A_soak_cycles_through_its_sizes_at_the_first_rate()
    {
        (int Rate, LoadBenchOptions Workload)[] rows = [.. new SteadyOptions { SoakIntervals = 6, Rates = [7, 8] }.PlanRows()];
        Assert.Equal([1000, 250, 2000, 500, 4000, 1000], rows.Select(static row => row.Workload.ValueBytesMax));
        Assert.All(rows, static row => Assert.Equal((7, 2 * row.Workload.Duration), (row.Rate, row.Workload.Lifetime!.Value)));
    }

    [Theory]
    [InlineData("")]
    [InlineData("10,-1")]
    [InlineData("1000001")]
    public void Invalid_rates_are_refused(string list) => Assert.Throws<CommandException>(() => SteadyBenchCommand.ParseRates(list));

    private sealed class Store(Task<LoadOutcome> reply) : ILoadStore
    {
        public ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller) => new(reply);

        public ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation) => default;
    }
}
