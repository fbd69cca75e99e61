using Grid.Server;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>
/// Checks that an invalid command line reports the problem and the expected form, without internal types or stack traces.
/// </summary>
public sealed class CommandLineTests
{
    [Theory]
    [InlineData("import dump.rdb --concurrency many", "grid: --concurrency: 'many' is invalid; expected an integer.")]
    [InlineData("import dump.rdb --durability Some", "grid: --durability: 'Some' is invalid; expected one of Persisted, Primary, Replicated.")]
    [InlineData("set key value --if-version x", "grid: --if-version: 'x' is invalid; expected a non-negative integer.")]
    [InlineData("get key --timeout soon", "grid: --timeout: 'soon' is invalid; expected a number.")]
    [InlineData("scan --limit few", "grid: --limit: 'few' is invalid; expected an integer.")]
    [InlineData("keyspace set pages --bytes-max much", "grid: 'much' is not a valid size; expected a value such as 536870912 or 512MiB.")]
    [InlineData("keyspace set pages --eviction Some", "grid: --eviction: 'Some' is invalid; expected one of LeastFrequentlyUsed, LeastRecentlyUsed, None, SoonestToExpire.")]
    [InlineData("keyspace set pages", "grid: Specify at least one setting: --entries-max, --bytes-max, --eviction, --ttl, --idle or --single-shard.")]
    [InlineData("serve --silo-port x", "grid: --silo-port: 'x' is invalid; expected an integer.")]
    [InlineData("digest --wait -1", "grid: --wait must be between 0 and 3600 seconds.")]
    [InlineData("restore backups --map users=a --map users=b", "grid: --map names 'users' more than once; a keyspace can have only one target.")]
    [InlineData("follow --dry-run promote", "grid: --dry-run cannot precede 'promote'.")]
    [InlineData("follow --name other stop", "grid: --name cannot precede 'stop'.")]
    [InlineData("follow redis://host stop", "grid: 'stop' cannot be combined with a source.")]
    [InlineData("digest --wiat 1", "Did you mean --wait?")]
    [InlineData("del key --keyspce orders", "Did you mean --keyspace?")]
    [InlineData("del key --keyspce=orders", "Did you mean --keyspace?")]
    [InlineData("del key --dry-run", "This command has no option '--dry-run'.")]
    [InlineData("del --dry-run=true key", "This command has no option '--dry-run'.")]
    [InlineData("index create email --uniqe", "Did you mean --unique?")]
    [InlineData("stauts", "Did you mean status?")]
    [InlineData("import", "grid: Required argument 'FILE' missing for command: 'import'.")]
    [InlineData("shard", "Run 'grid shard --help' for usage.")]
    [InlineData("", "Run 'grid --help' for usage.")]
    public void The_error_for_a_wrong_command_line_names_the_expected_arguments(string line, string expected)
    {
        StringWriter errors = new();
        Assert.False(CommandLines.TryParse(GridCommand.Create(), line.Split(' ', StringSplitOptions.RemoveEmptyEntries), errors, out _));
        string reported = errors.ToString();
        Assert.Contains(expected, reported);
        Assert.DoesNotContain("System.", reported);
        Assert.DoesNotContain("Grid.", reported);
        Assert.All(reported.Split('\n', StringSplitOptions.RemoveEmptyEntries), static one => Assert.False(string.IsNullOrWhiteSpace(one)));
    }

    [Theory]
    [InlineData("del -1 --unlike-any-option")]
    [InlineData("del --json -- --keyspce --json")]
    [InlineData("del --dry-run")]
    [InlineData("del key -- --dry-run")]
    [InlineData("set key --tll")]
    public void An_argument_can_begin_with_dashes(string line) =>
        Assert.True(CommandLines.TryParse(GridCommand.Create(), line.Split(' '), TextWriter.Null, out _));

    [Fact]
    public void A_right_one_is_read()
    {
        StringWriter errors = new();
        Assert.True(CommandLines.TryParse(GridCommand.Create(), ["set", "key", "value", "--ttl", "30s", "--if-version", "7"], errors, out _), errors.ToString());
        Assert.Empty(errors.ToString());
    }
}
