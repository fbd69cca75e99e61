using System.Text;
using Grid.Formats.Mutations;
using Grid.Silo.Disks;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>Tests the file in which a silo records how its process has ended.</summary>
public sealed class RunRecordTests
{
    /// <summary>As version 0.8.0 writes it, without the padding. Every later release must read it.</summary>
    private const string Golden = """{"IsRunning":true,"Crashes":[1700000000000],"Unsaved":[{"Shard":3,"Epoch":7,"Offset":120}]}""";

    [Fact]
    public void The_format_is_stable()
    {
        RunRecord record = RunRecord.Decode(Encoding.UTF8.GetBytes($"{Golden}   "));

        Assert.Equal(new AcknowledgedMark(3, 7, 120), Assert.Single(record.Unsaved));
        Assert.Equal(Golden, Encoding.UTF8.GetString(record.Encode(shardCount: 4)).TrimEnd());
    }

    [Fact]
    public void The_fullest_record_needs_no_more_space_than_an_empty_one()
    {
        const int Shards = 4096;
        AcknowledgedMark[] marks =
            [.. Enumerable.Range(0, Shards).Select(static shard => new AcknowledgedMark(shard, long.MaxValue, long.MaxValue))];

        Assert.Equal(
            new RunRecord(IsRunning: true, [], []).Encode(Shards).Length,
            new RunRecord(IsRunning: false, [long.MaxValue, long.MaxValue, long.MaxValue], marks).Encode(Shards).Length);
    }

    [Theory]
    [InlineData("""{"IsRunning":false,"Crash""")]
    [InlineData("""{"IsRunning":false}""")]
    [InlineData("""{"IsRunning":false,"Crashes":[],"Unsaved":[null]}""")]
    [InlineData("\0\0\0")]
    public void A_corrupt_file_is_not_an_orderly_stop(string text) => Assert.True(RunRecord.Decode(Encoding.UTF8.GetBytes(text)).IsRunning);

    [Theory]
    [InlineData(0, 100, null)]
    [InlineData(0, 120, 0)]
    [InlineData(101, 500, 20)]
    [InlineData(121, 121, 0)]
    [InlineData(200, 200, 0)]
    public void Changes_are_lost_if_a_later_epoch_begins_before_their_end(int nextEpochAt, long logEnd, int? lost)
    {
        EpochStart[] history = nextEpochAt == 0 ? [new(7, 50)] : [new(7, 50), new(90, nextEpochAt)];
        Assert.Equal(lost, new AcknowledgedMark(Shard: 0, Epoch: 7, Offset: 120).CountLost(history, logEnd));
    }
}
