using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests the rounds, the medians and the exit codes that all benchmarks share.</summary>
public sealed class BenchRunnerTests
{
    [Theory]
    [InlineData(nameof(RoundOrder.Fixed), "abcabcabc")]
    [InlineData(nameof(RoundOrder.Rotating), "abcbcacab")]
    [InlineData(nameof(RoundOrder.Alternating), "abccbaabc")]
    public async Task Each_contender_gets_its_own_results_in_any_order(string order, string expected)
    {
        string turns = "";
        string[][] results = await BenchRounds.InterleaveAsync(['a', 'b', 'c'], 3, Enum.Parse<RoundOrder>(order), (contender, round) =>
        {
            turns += contender;
            return Task.FromResult($"{contender}{round}");
        });
        Assert.Equal(expected, turns);
        Assert.Equal(["a1a2a3", "b1b2b3", "c1c2c3"], results.Select(static own => string.Concat(own)));
    }

    [Fact]
    public void A_median_is_the_lower_middle_round_or_the_mean_of_the_middle_figures()
    {
        double[] rounds = [9, 2, 1, 4];
        Assert.Equal(2, rounds.MedianBy(static round => round));
        Assert.Equal(3, rounds.Median(static round => round));
    }

    [Fact]
    public async Task The_report_decides_the_exit_code_and_a_failure_has_its_message()
    {
        Assert.Equal(ExitCode.Failed, await RunAsync(static () => new BenchReport(result: 0) { Outcome = ExitCode.Failed }));
        foreach (Exception cause in (Exception[])[new IOException("disk full"), new InvalidOperationException("the silo exited")])
        {
            CommandException failure = await Assert.ThrowsAsync<CommandException>(() => RunAsync(() => throw cause));
            Assert.Equal((ExitCode.Failed, cause.Message), (failure.ExitCode, failure.Message));
        }
    }

    private static Task<int> RunAsync(Func<BenchReport> benchmark)
    {
        Command command = new Command("bench").Runs(_ => Task.FromResult(benchmark()));
        InvocationConfiguration invocation = new() { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null };
        return command.Parse([]).InvokeAsync(invocation, TestContext.Current.CancellationToken);
    }
}
