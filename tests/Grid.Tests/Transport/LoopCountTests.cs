using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests how the number of socket loops follows their load.</summary>
public sealed class LoopCountTests
{
    private readonly LoopCount _count = new(maxLoops: 6);

    [Theory]
    [InlineData(1, 0.6)]
    [InlineData(2, 0.8)]
    [InlineData(4, 0.9, 0.0)]
    [InlineData(2, 0.5, 0.5)]
    [InlineData(6, 1.0, 1.0, 1.0, 1.0)]
    public void The_count_doubles_when_a_loop_is_nearly_saturated(int expected, params double[] loads) =>
        Assert.Equal(expected, _count.Next(loads, TimeSpan.FromSeconds(10)));

    [Fact]
    public void The_count_halves_only_after_a_second_of_low_load()
    {
        Assert.Equal(4, _count.Next([0.5, 0.5, 0.5, 0.5], TimeSpan.FromSeconds(10)));
        Assert.Equal(4, _count.Next([0.1, 0.1, 0.1, 0.1], TimeSpan.FromSeconds(10.9)));
        Assert.Equal(2, _count.Next([0.1, 0.1, 0.1, 0.1], TimeSpan.FromSeconds(11)));
        Assert.Equal(2, _count.Next([0.2, 0.2], TimeSpan.FromSeconds(11.9)));
        Assert.Equal(1, _count.Next([0.2, 0.2], TimeSpan.FromSeconds(12)));
        Assert.Equal(1, _count.Next([0.0], TimeSpan.FromSeconds(20)));
    }
}
