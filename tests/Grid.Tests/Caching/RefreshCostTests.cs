using Grid.Caching;
using Grid.Tests.Client.Near;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Caching;

/// <summary>Counts the operations and bytes of <see cref="IDistributedCache.RefreshAsync"/>, on a real primary.</summary>
public sealed class RefreshCostTests
{
    private const int WindowMs = 16_000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0, 2)]
    [InlineData(WindowMs / 2, 3)]
    public void A_refresh_does_not_transfer_the_value(int ageMs, int operations)
    {
        LeasedRig rig = new();
        GridDistributedCache cache = Create(rig);
        Set(rig, cache, WindowMs);
        rig.Wait(ageMs);
        long before = rig.TransferredBytes;
        Assert.Equal(operations, Refresh(rig, cache));
        Assert.InRange(rig.TransferredBytes - before, 1, 1000);
        rig.Wait(WindowMs);
        Assert.NotNull(Get(rig, cache));
    }

    [Fact]
    public void A_refresh_after_a_read_of_the_same_version_is_one_operation()
    {
        LeasedRig rig = new();
        GridDistributedCache cache = Create(rig);
        Set(rig, cache, WindowMs);
        Get(rig, cache);
        Assert.Equal(1, Refresh(rig, cache));
        Set(rig, cache, WindowMs);
        Assert.Equal(2, Refresh(rig, cache));
        Assert.Equal(1, Refresh(rig, cache));
    }

    [Fact]
    public void A_refresh_uses_the_window_that_another_node_has_set()
    {
        LeasedRig rig = new();
        GridDistributedCache cache = Create(rig);
        Set(rig, cache, WindowMs / 8);
        Get(rig, cache);
        Set(rig, Create(rig), WindowMs);
        rig.Wait(WindowMs / 2);
        Refresh(rig, cache);
        rig.Wait(WindowMs);
        Assert.NotNull(Get(rig, cache));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_refresh_of_a_leased_entry_sends_nothing(bool readsValue)
    {
        LeasedRig rig = new("distributed-cache");
        GridDistributedCache cache = Create(rig);
        Set(rig, cache, 3_600_000);
        for (int i = 0; i < 30; i++)
        {
            rig.Wait(100);
            rig.Run(new ValueTask(readsValue ? cache.GetAsync("a", Token) : cache.RefreshAsync("a", Token)));
        }

        Assert.Equal(0, Refresh(rig, cache));
    }

    private static GridDistributedCache Create(LeasedRig rig) =>
        new(rig.Connect(), Options.Create(new GridDistributedCacheOptions()), NullLogger<GridDistributedCache>.Instance, rig.Time);

    private static void Set(LeasedRig rig, GridDistributedCache cache, int windowMs) =>
        rig.Run(new ValueTask(cache.SetAsync("a", new byte[50_000], new() { SlidingExpiration = new(0, 0, 0, 0, windowMs) }, Token)));

    private static byte[]? Get(LeasedRig rig, GridDistributedCache cache) => rig.Run(new ValueTask<byte[]?>(cache.GetAsync("a", Token)));

    /// <summary>Returns the number of operations that a refresh has sent.</summary>
    private static int Refresh(LeasedRig rig, GridDistributedCache cache)
    {
        int before = rig.Operations;
        rig.Run(new ValueTask(cache.RefreshAsync("a", Token)));
        return rig.Operations - before;
    }
}
