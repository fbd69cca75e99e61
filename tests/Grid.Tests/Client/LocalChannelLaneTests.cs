using Grid.Client.Local;
using Grid.Formats.Buffers;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests how many threads can execute the batches of local primaries.</summary>
public sealed class LocalChannelLaneTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Each_lane_is_one_work_item_and_a_shard_stays_in_its_lane(int lanes)
    {
        RecordingQueue work = new();
        LocalChannel channel = new(shards: null!, work, lanes);
        for (int shard = 0; shard < 12; shard++)
            channel.LaneOf(shard).Enqueue(shard, PooledBuffer.Rent(1), new ReplyTask(), isShort: true);
        Assert.Equal(lanes, work.Items.Distinct().Count());
        Assert.Equal(Enumerable.Range(0, lanes).Select(shard => (IThreadPoolWorkItem)channel.LaneOf(shard)), work.Items);
    }

    private sealed class RecordingQueue : IWorkQueue
    {
        public List<IThreadPoolWorkItem> Items { get; } = [];

        public void Queue(IThreadPoolWorkItem work) => Items.Add(work);
    }
}
