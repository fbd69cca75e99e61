using Grid.Caching;
using Grid.Client.Serialization.RoundTrips;
using Grid.Tests.Client;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Caching;

/// <summary>Tests that the client encodes a large write in pooled buffers.</summary>
public sealed class LargeValueTests
{
    private const int MaxAllocatedBytes = 16_000;

    private readonly SimulatedCluster _cluster = new(seed: 1);
    private readonly byte[] _value = new byte[1_100_000];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void Bytes() => AssertPooled(() => _cluster.Grid.GetKeyspace<string, byte[]>("k").SetAsync("a", _value).AsTask());

    [Fact]
    public void Text()
    {
        string text = new('a', _value.Length);
        AssertPooled(() => _cluster.Grid.GetKeyspace<string, string>("k").SetAsync("a", text).AsTask());
    }

    [Fact]
    public void A_distributed_cache_entry()
    {
        GridDistributedCache cache = new(
            _cluster.Grid, Options.Create(new GridDistributedCacheOptions()), NullLogger<GridDistributedCache>.Instance, _cluster.Time);
        AssertPooled(() => cache.SetAsync("a", _value, new(), Token));
    }

    [Fact]
    public void A_page()
    {
        GridOutputCacheStore store = new(_cluster.Grid, Options.Create(new GridOutputCacheOptions()));
        AssertPooled(() => store.SetAsync("a", _value, tags: null, TimeSpan.FromMinutes(1), Token).AsTask());
    }

    [Fact]
    public void The_record_of_many_written_objects() => Assert.Equal(0, Allocations.Least(() =>
    {
        using WrittenObjects objects = WrittenObjects.Record();
        for (int i = 0; i < 10_000; i++)
            WrittenObjects.Add(new(_value, typeof(byte[]), i));
    }));

    /// <summary>Measures only the start of a write, because the simulated shards run on the same thread afterward.</summary>
    private void AssertPooled(Func<Task> write)
    {
        long least = long.MaxValue;
        for (int round = 0; round < 8; round++)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            Task written = write();
            least = Math.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
            _cluster.Run(100);
            Assert.True(written.IsCompletedSuccessfully);
        }

        Assert.InRange(least, 0, MaxAllocatedBytes);
    }
}
