using Grid.Harness.Bench.Memory;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests the options and the report of <c>grid bench memory</c>.</summary>
public sealed class MemoryBenchOptionsTests
{
    [Fact]
    public void Sizes_keep_their_order_without_repeats() => Assert.Equal([128, 1], MemoryBenchCommand.ParseSizes("128, 1,128"));

    [Theory]
    [InlineData("", "")]
    [InlineData("1,0", "0")]
    [InlineData("1k", "1k")]
    [InlineData("10000001", "10000001")]
    public void An_invalid_size_is_reported_with_the_range(string list, string reported)
    {
        CommandException wrong = Assert.Throws<CommandException>(() => MemoryBenchCommand.ParseSizes(list));
        Assert.Equal(ExitCode.Usage, wrong.ExitCode);
        Assert.Equal($"--sizes '{reported}' is invalid; expected a comma-separated list of numbers from 1 to 10000000.", wrong.Message);
    }

    [Fact]
    public void The_ratio_is_to_the_other_server_with_the_least_positive_growth()
    {
        MemoryServerReport[] servers = [new("grid", 50, 48, 0), new("redis", -3, 90, 0), new("valkey", 100, 90, 0), new("garnet", 200, null, 0)];
        MemoryRowReport row = new("set", 10, 1000, servers);
        Assert.Equal("valkey", row.BestOther);
        Assert.Equal(0.5, row.Ratio);
        Assert.Null((row with { Servers = servers[..2] }).Ratio);
    }
}
