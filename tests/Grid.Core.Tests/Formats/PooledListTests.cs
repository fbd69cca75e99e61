using Grid.Formats.Buffers;
using Xunit;

namespace Grid.Core.Tests.Formats;

public sealed class PooledListTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(100)]
    public void A_list_has_its_items_in_its_own_and_in_rented_memory(int capacity)
    {
        PooledList<long> list = new(capacity), other = new();
        foreach (int count in (int[])[1, 64, 65, 50_000, 3, 1000])
        {
            for (int i = 0; i < count; i++)
            {
                list.Add(i);
                other.Add(-1);
            }

            Assert.Equal(Enumerable.Range(0, count).Select(static i => (long)i), list.Span.ToArray());
            list.Release();
            other.Release();
            Assert.Empty(list);
        }
    }

    [Fact]
    public void A_list_that_is_filled_again_allocates_nothing()
    {
        PooledList<long> list = new();
        Fill();
        long before = GC.GetAllocatedBytesForCurrentThread();
        Fill();
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1000);

        void Fill()
        {
            for (int i = 0; i < 5000; i++)
                list.Add(i);
            list.Release();
        }
    }
}
