using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests options that only Redis 8 has, which the comparison with an older server leaves out.</summary>
public sealed class NewerOptionTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("DIFF", "[1 0]")]
    [InlineData("DIFF1", "[8 5]")]
    [InlineData("ANDOR", "[6 0]")]
    [InlineData("ONE", "[9 5]")]
    public void BITOP_pads_a_shorter_key_with_zeros(string operation, string expected)
    {
        Run("BITFIELD a SET u8 0 7");
        Run("BITFIELD b SET u8 0 6 SET u8 8 5");
        Run("BITFIELD c SET u8 0 12");
        Assert.Equal("2", Run($"BITOP {operation} result a b c"));
        Assert.Equal(expected, Run("BITFIELD result GET u8 0 GET u8 8"));
    }

    [Fact]
    public void AGGREGATE_COUNT_adds_the_weights_and_ignores_the_scores()
    {
        Run("ZADD y 3 m 4 n");
        Run("ZADD z 5 n");
        Assert.Equal("[[m 2] [n 9]]", Run("ZUNION 2 y z WEIGHTS 2 7 AGGREGATE COUNT WITHSCORES"));
        Assert.Equal("[[n 2]]", Run("ZINTER 2 y z AGGREGATE COUNT WITHSCORES"));
    }

    [Theory]
    [InlineData("SUM", "[[m 0]]")]
    [InlineData("MIN", "[[m 3]]")]
    [InlineData("COUNT", "[[m inf]]")]
    public void An_intersection_treats_zero_times_infinity_as_Redis_does(string aggregate, string expected)
    {
        Run("ZADD y 3 m");
        Run("ZADD z 0 m 0 n");
        Assert.Equal(expected, Run($"ZINTER 2 y z WEIGHTS 1 inf AGGREGATE {aggregate} WITHSCORES"));
    }

    private string Run(string command) => Reply.Parse(_rig.Run(command.Split(' '))).ToPlainText();
}
