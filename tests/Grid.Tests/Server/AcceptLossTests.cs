using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Commands.Operations;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>Tests accepting the loss of many shards at once: shard selection and the single confirmation prompt.</summary>
public sealed class AcceptLossTests
{
    [Theory]
    [InlineData("3", "3")]
    [InlineData("3,7,10-13", "3, 7, 10-13")]
    [InlineData(" 12 - 14, 13,0", "0, 12-14")]
    [InlineData("0-63", "0-63")]
    public void Shards_are_named_by_numbers_and_ranges(string text, string read) => Assert.Equal(read, ShardNumbers.Text(ShardNumbers.Parse(text, 64)));

    [Theory]
    [InlineData("64")]
    [InlineData("5-")]
    [InlineData("-5")]
    [InlineData("7-3")]
    [InlineData("3,,4")]
    [InlineData("")]
    [InlineData("every")]
    public void An_invalid_shard_is_rejected_with_the_valid_range(string text) =>
        Assert.Contains("0 to 63, a list or range (3,7,10-20), or all", Assert.Throws<CommandException>(() => ShardNumbers.Parse(text, 64)).Message);

    [Fact]
    public void Long_lists_are_truncated_with_a_count_of_the_rest() =>
        Assert.Equal("0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22 and 20 more", ShardNumbers.Text(Enumerable.Range(0, 32).Select(static number => number * 2)));

    [Fact]
    public void The_prompt_says_what_the_disks_of_stopped_silos_can_restore()
    {
        DiskStatus disk = new() { Folder = "/data" };
        ClusterStatus status = new()
        {
            Silos = [new() { Address = "10.0.0.1:11111@9", Name = "a", State = "Active", Disk = disk }],
            Shards = [],
            Replicas = 1,
            Warnings = [],
        };
        LossReport lost = new() { Shard = 4, Empty = true, LostSilos = ["10.0.0.1:11111@5", "10.0.0.2:11111@6"] };

        Assert.StartsWith(
            "1 shard (4) can still be restored from the disks of 10.0.0.2:11111.",
            AcceptLossCommand.DescribeDisks(status, [lost with { StoppedDisks = ["10.0.0.2:11111@6"] }]));
        Assert.StartsWith("The disks of 10.0.0.2:11111 may have better copies.", AcceptLossCommand.DescribeDisks(status, [lost]));
        Assert.Empty(AcceptLossCommand.DescribeDisks(status, [lost with { LostSilos = ["10.0.0.1:11111@5"] }]));
    }

    [Fact]
    public void The_prompt_states_how_many_shards_lose_what()
    {
        string text = AcceptLossCommand.DescribeAll(
        [
            new LossReport { Shard = 0, Empty = true, LostSilos = ["10.0.0.1:11111@5", "10.0.0.2:11111@6"] },
            new LossReport { Shard = 1, Empty = true, LostSilos = ["10.0.0.1:11111@5"] },
            new LossReport { Shard = 2, Entries = 1200, LostSilos = ["10.0.0.1:11111@5"], Silo = "10.0.0.3:11111@7" },
        ]);
        Assert.Equal(
            """
            3 shards lost every in-sync copy; the copies were on 10.0.0.1:11111, 10.0.0.2:11111.
            2 shards would restart empty because no running silo has a complete copy (0-1). All their data would be lost; the number of entries is unknown.
            1 shard would resume from the best surviving copy, 1,200 entries in total (2). An unknown number of later writes, acknowledged or not, are lost.
            """,
            text,
            ignoreLineEndingDifferences: true);
    }
}
