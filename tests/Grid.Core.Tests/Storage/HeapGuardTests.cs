using Grid.Storage;
using Grid.Storage.Pages;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests that data never takes the last part of the heap.</summary>
public sealed class HeapGuardTests
{
    private const long LimitBytes = 200 << 20, HeadroomBytes = LimitBytes / 10;

    [Fact]
    public void The_pool_is_exhausted_while_the_process_still_has_memory_and_garbage_does_not_count()
    {
        long live = LimitBytes - HeadroomBytes - PagePool.SlabArrayBytes, garbage = HeadroomBytes;
        PagePool pool = new() { Heap = new HeapGuard(LimitBytes, collects => live + (garbage = collects ? 0 : garbage)) };
        pool.Rent(PagePool.LargestPageLog2);
        Assert.False(pool.Memory.IsExhausted);

        live += PagePool.SlabArrayBytes;
        Assert.Throws<InsufficientMemoryException>(() => pool.Rent(PagePool.SmallestPageLog2));
        Assert.Throws<InsufficientMemoryException>(() => pool.Allocate(20_000));
        Assert.True(pool.Memory.IsExhausted);
        Assert.False(pool.TryRecover());

        live -= PagePool.SlabArrayBytes;
        Assert.True(pool.TryRecover());
    }
}
