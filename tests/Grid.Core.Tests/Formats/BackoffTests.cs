using Grid.Formats;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>Tests the delays between retries.</summary>
public sealed class BackoffTests
{
    private static readonly TimeSpan First = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan Max = TimeSpan.FromSeconds(1);

    [Theory]
    [InlineData(1, 100)]
    [InlineData(2, 200)]
    [InlineData(4, 800)]
    [InlineData(5, 1000)]
    [InlineData(int.MaxValue, 1000)]
    public void The_delay_doubles_up_to_the_limit_and_jitter_takes_at_most_half(int failures, int nominalMs)
    {
        TimeSpan nominal = TimeSpan.FromMilliseconds(nominalMs);
        Backoff backoff = new(First, Max);
        Assert.Equal(nominal, backoff.GetDelay(failures));
        Assert.Equal(nominalMs, backoff.GetDelayMs(failures));
        Assert.Equal(nominal / 2, backoff.GetDelay(failures, jitter: 0));
        Assert.InRange(backoff.GetDelay(failures, Random.Shared.NextDouble()), nominal / 2, nominal);
    }

    [Fact]
    public void A_first_delay_of_zero_stays_zero() => Assert.Equal(TimeSpan.Zero, new Backoff(TimeSpan.Zero, Max).GetDelay(int.MaxValue));

    [Fact]
    public void Arguments_out_of_range_are_rejected()
    {
        Assert.Throws<ArgumentOutOfRangeException>(static () => new Backoff(First, Max).GetDelay(0));
        Assert.Throws<ArgumentOutOfRangeException>(static () => new Backoff(-First, Max));
        Assert.Throws<ArgumentOutOfRangeException>(static () => new Backoff(First, -Max));
    }
}
