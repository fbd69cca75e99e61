using Grid.Client;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the delays between retries.</summary>
public sealed class GridBackoffTests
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
        Assert.Equal(nominal, GridBackoff.GetDelay(failures, First, Max, jitter: 1));
        Assert.Equal(nominal / 2, GridBackoff.GetDelay(failures, First, Max, jitter: 0));
        Assert.InRange(GridBackoff.GetDelay(failures, First, Max), nominal / 2, nominal);
    }

    [Fact]
    public void A_first_delay_of_zero_stays_zero() => Assert.Equal(TimeSpan.Zero, GridBackoff.GetDelay(int.MaxValue, TimeSpan.Zero, Max));

    [Fact]
    public void Arguments_out_of_range_are_rejected()
    {
        Assert.Throws<ArgumentOutOfRangeException>(static () => GridBackoff.GetDelay(0, First, Max));
        Assert.Throws<ArgumentOutOfRangeException>(static () => GridBackoff.GetDelay(1, -First, Max));
        Assert.Throws<ArgumentOutOfRangeException>(static () => GridBackoff.GetDelay(1, First, -Max));
    }
}
