using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the total memory of a silo's copies while writes far exceed the limit.</summary>
public sealed class MemoryBoundTests
{
    private const int Shards = 4;
    private const long BytesMax = 32 << 20;

    /// <summary>The number of writes between two ticks, which amount to a sixtieth of the silo's memory limit.</summary>
    private const int WritesOfTick = 256;
    private const int ValueBytesMax = 4000;

    [Theory]
    [InlineData(EvictionPolicy.LeastRecentlyUsed)]
    [InlineData(EvictionPolicy.LeastFrequentlyUsed)]
    [InlineData(EvictionPolicy.SoonestToExpire)]
    public void A_cache_is_within_it_under_writes_of_ten_times_the_size(EvictionPolicy policy)
    {
        PagePool pages = new();
        pages.Memory.BytesMax = BytesMax;
        PrimaryOptions options = new()
        {
            Replicas = 0,
            BacklogBytesMax = BytesMax / 8 / Shards,
            Keyspaces = new Dictionary<string, KeyspaceBounds> { ["cache"] = new() { Eviction = policy, TimeToLiveMs = 3_600_000 } },
        };
        PrimaryRig[] shards = [.. Enumerable.Range(0, Shards).Select(shard => new PrimaryRig(options, NewCopy(pages)))];
        Random random = new(1);
        long written = 0, most = 0;
        for (int i = 0; written < 10 * BytesMax; i++)
        {
            // Some keys are hot and others are used only once. Value sizes change over time.
            int size = random.Next(ValueBytesMax) >> (i / 20_000 % 3);
            string key = random.Next(3) == 0 ? $"hot {random.Next(2000)}" : $"{i}";
            PrimaryRig shard = shards[random.Next(Shards)];
            Assert.Equal(OperationStatus.Ok, shard.Do(Op.Set(key, new string('v', size)) with { Keyspace = "cache" }).Done.Only.Status);
            written += size;
            most = Math.Max(most, pages.Memory.UsedBytes);
            if (i % WritesOfTick == 0)
                Array.ForEach(shards, static shard => shard.Wait(50));
        }

        Assert.InRange(most, BytesMax * 15 / 16, BytesMax);
    }

    private static ShardCopy NewCopy(PagePool pages) => new(0, new CopyName("a", Guid.NewGuid()), pages) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
}
