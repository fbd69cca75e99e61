using Grid.Server;
using Grid.Tests.Server;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Checks that out-of-range options are rejected during parsing, before a cluster is started.</summary>
public sealed class OptionRangeTests
{
    [Theory]
    [InlineData("bench --seconds NaN", "--seconds must be between 0.1 and 86400.")]
    [InlineData("bench --warm-up 1e300", "--warm-up must be between 0 and 3600.")]
    [InlineData("chaos --shards 0", "--shards must be between 1 and 4096.")]
    [InlineData("chaos --keys -1", "--keys must be between 1 and 1000000.")]
    [InlineData("chaos --rate 0", "--rate must be between 1 and 1000000.")]
    [InlineData("chaos --flood -1", "--flood must be between 0 and 10000000.")]
    [InlineData("chaos measure --runs 0", "--runs must be between 1 and 1000.")]
    [InlineData("chaos measure --warm-up -1", "--warm-up must be between 0 and 1000.")]
    [InlineData("chaos measure --shards 5000", "--shards must be between 1 and 4096.")]
    [InlineData("bench storage --value-bytes 0", "--value-bytes must be between 1 and 1048576.")]
    [InlineData("bench storage --key-bytes 100000", "--key-bytes must be between 8 and 1024.")]
    public void An_out_of_range_value_is_reported_with_its_range(string line, string reported)
    {
        using StringWriter errors = new();
        Assert.False(CommandLines.TryParse(CommandTree.Create(), line.Split(' '), errors, out _));
        Assert.Contains(reported, errors.ToString(), StringComparison.Ordinal);
    }
}
