using Grid.Client;
using Grid.Harness.Chaos;
using Grid.Harness.Chaos.Load;
using Grid.Histories;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests how a chaos round judges calls that failed, and checks that it could not make.</summary>
public sealed class FailedCallTests
{
    private static Task<bool> Refused => Task.FromException<bool>(new GridUnavailableException("Read again."));

    [Fact]
    public void A_round_fails_if_it_could_not_compare_all_copies() => Assert.False(new ChaosReport { Unavailable = 1 }.IsGood);

    [Fact]
    public void A_round_fails_on_an_error_that_the_contract_does_not_allow()
    {
        Assert.False(new ChaosReport { Unexpected = ["NullReferenceException"] }.IsGood);
        Assert.False(new ChaosReport { RetryViolations = ["set: failed"] }.IsGood);
    }

    [Theory]
    [InlineData(1, HistoryOutcome.Done, true)]
    [InlineData(5, HistoryOutcome.Done, false)]
    [InlineData(1, HistoryOutcome.Refused, false)]
    public void A_call_must_not_fail_early_on_a_shard_that_serves(int seconds, HistoryOutcome write, bool isViolation) =>
        Assert.Equal(isViolation, RetryLoad.FindViolation(Refused, TimeSpan.FromSeconds(seconds), write) is not null);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_call_must_not_see_a_later_write(bool hasSeen) =>
        Assert.Equal(hasSeen, RetryLoad.FindViolation(Task.FromResult(hasSeen), TimeSpan.Zero, HistoryOutcome.Done) is not null);

    [Fact]
    public async Task Every_failed_call_is_counted()
    {
        await using PacedCallers callers = new();
        await callers.OutcomeAsync(Task.CompletedTask);
        await callers.OutcomeAsync(Refused);
        await callers.OutcomeAsync(Task.FromException(new GridIndeterminateException("Lost.")));
        Assert.Equal(2, callers.Failed);
    }
}
