using Grid.Storage;
using Grid.Storage.Pages;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests the slabs that a pool reserves for data that is about to arrive.</summary>
public sealed unsafe class PageReserveTests
{
    private const long Slab = PagePool.SlabBytes;
    private const int PagesPerSlab = PagePool.SlabBytes >> PagePool.LargestPageLog2;
    private static readonly TimeSpan Kept = TimeSpan.FromSeconds(10);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Writers_and_the_preparation_use_the_reserve_except_for_the_first_slab_of_a_size()
    {
        PagePool pool = new(Kept, _time);
        pool.Reserve((2 * Slab) + 1);
        Assert.Equal(2 * Slab, pool.SlabBytesHeld);

        Rent(pool, 1);
        Assert.Equal(3 * Slab, pool.SlabBytesHeld);
        Rent(pool, (2 * PagesPerSlab) - 1);
        Assert.Equal(1, pool.Prepare());
        Assert.Equal(3 * Slab, pool.SlabBytesHeld);
        Assert.False(pool.CommitReserved());
    }

    [Theory]
    [InlineData(PagePool.SmallestPageLog2, 1)]
    [InlineData(PagePool.SmallestPageLog2 + 1, 2)]
    [InlineData(PagePool.LargestPageLog2, 1)]
    public void A_committed_slab_can_be_the_first_of_the_smallest_or_largest_size(int pageLog2, int slabs)
    {
        PagePool pool = new(Kept, _time);
        pool.Reserve(Slab);
        Assert.True(pool.CommitReserved());

        pool.Rent(pageLog2);

        Assert.Equal(slabs * Slab, pool.SlabBytesHeld);
    }

    [Fact]
    public void A_slab_is_not_rented_while_it_is_committed_because_that_would_overwrite_its_pages()
    {
        PagePool pool = null!;
        ulong page = 0;
        pool = new PagePool(Kept, _time)
        {
            SystemPages = new HugePages(4 << 10, (_, _, _) =>
            {
                page = pool.Rent(PagePool.LargestPageLog2);
                new Span<byte>(pool.At(page), PagePool.BlockBytes).Fill(7);
            }),
        };
        Rent(pool, PagesPerSlab);
        pool.Reserve(Slab);

        Assert.True(pool.CommitReserved());

        Assert.False(new Span<byte>(pool.At(page), PagePool.BlockBytes).ContainsAnyExcept((byte)7));
        Assert.Equal(3 * Slab, pool.SlabBytesHeld);
    }

    [Fact]
    public void The_reserve_is_released_when_it_has_not_been_used_for_a_while()
    {
        PagePool pool = new(Kept, _time);
        pool.Reserve(3 * Slab);
        _time.Advance(Kept / 2);
        Rent(pool, PagesPerSlab + 1);
        Assert.True(pool.CommitReserved());
        _time.Advance(Kept / 2);
        Assert.Equal(0, pool.GiveBack());

        _time.Advance(Kept / 2);
        Assert.Equal(2 * Slab, pool.GiveBack());
        Assert.Equal(2 * Slab, pool.SlabBytesHeld);
    }

    [Fact]
    public void The_reserve_takes_at_most_half_of_the_memory_limit()
    {
        PagePool pool = new(Kept, _time) { Memory = { BytesMax = 5 * Slab } };
        pool.Reserve(5 * Slab);
        Assert.Equal(2 * Slab, pool.SlabBytesHeld);
    }

    [Fact]
    public void The_reserve_takes_at_most_half_of_the_heap()
    {
        PagePool pool = null!;
        pool = new PagePool(Kept, _time) { Heap = new HeapGuard(6 * Slab, _ => pool.SlabBytesHeld) };
        pool.Reserve(5 * Slab);
        Assert.Equal(2 * Slab, pool.SlabBytesHeld);
        Assert.False(pool.Memory.IsExhausted);
    }

    [Fact]
    public void The_reserve_yields_to_a_large_value_that_needs_the_heap()
    {
        PagePool pool = null!;
        pool = new PagePool(Kept, _time) { Heap = new HeapGuard(6 * Slab, _ => pool.SlabBytesHeld) };
        pool.Reserve(5 * Slab);

        Assert.Equal(4 * Slab, pool.Allocate(4 * PagePool.SlabBytes).Length);

        Assert.Equal(0, pool.SlabBytesHeld);
        Assert.False(pool.Memory.IsExhausted);
    }

    private static void Rent(PagePool pool, int pages)
    {
        for (int i = 0; i < pages; i++)
            pool.Rent(PagePool.LargestPageLog2);
    }
}
