using CsCheck;
using Grid.Storage;
using Grid.Storage.Pages;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests the total memory of all copies in a process.</summary>
public sealed class MemoryBudgetTests
{
    [Fact]
    public void After_any_history_it_is_what_the_stores_hold_less_what_is_free_in_their_pages() => Gen.UInt.Sample(
        seed =>
        {
            Random random = new((int)seed);
            PagePool pool = new();
            using (StoreModel one = new(pool: pool), other = new(pool: pool))
            {
                for (int i = 0; i < 6000; i++)
                {
                    StoreModel model = random.Next(2) == 0 ? one : other;
                    ModelKey key = new(random.Next(2), $"key:{random.Next(800)}");
                    int kind = random.Next(2000);
                    if (kind == 0)
                        model.Clear(key.Keyspace);
                    else if (kind < 1300)
                        model.Set(key, new byte[random.Next(random.Next(30) == 0 ? 40_000 : 300)], random.Next(2) * 9_000_000L);
                    else
                        model.Delete(key);
                    if (i % 1000 == 999)
                        Assert.Equal(Held(one) + Held(other) + pool.RentedBytes, pool.Memory.UsedBytes);
                }
            }

            Assert.Equal(0, pool.Memory.UsedBytes);
        },
        iter: 10,
        threads: 1);

    [Fact]
    public void Pressure_begins_before_the_limit_and_only_if_there_is_one()
    {
        MemoryBudget memory = new();
        memory.Take(1000);
        Assert.Equal(MemoryPressure.None, memory.Pressure);
        memory.BytesMax = 1600;
        Assert.Equal(MemoryPressure.None, memory.Pressure);
        memory.Take(576);
        Assert.Equal(MemoryPressure.Crowded, memory.Pressure);
        memory.Take(100);
        Assert.Equal(MemoryPressure.Full, memory.Pressure);
        memory.Drop(700);
        Assert.Equal((MemoryPressure.None, 976, 700, 0), (memory.Pressure, memory.UsedBytes, memory.TakeDropped(), memory.TakeDropped()));
    }

    /// <summary>The remaining entries are spread over nearly all slabs.</summary>
    [Fact]
    public void Idle_pages_are_returned_to_the_system_and_used_pages_are_kept()
    {
        PagePool pool = new();
        int perSlab = PagePool.SlabBytes >> PagePool.LargestPageLog2;
        ulong[] pages = [.. Enumerable.Range(0, 3 * perSlab).Select(_ => pool.Rent(PagePool.LargestPageLog2))];
        foreach (ulong page in pages)
            Fill(pool, page, 7);
        ulong[] kept = [.. pages.Where((_, i) => i % 10 == 0)];
        foreach (ulong page in pages.Except(kept))
            pool.Return(page);

        // Recently freed pages are kept, because they may be needed again soon.
        Assert.Equal(0, pool.GiveBackIdle());
        Assert.Equal((long)(pages.Length - kept.Length) << PagePool.LargestPageLog2, pool.GiveBackIdle());
        Assert.Equal(0, pool.GiveBackIdle());
        Assert.All(kept, page => Assert.True(Is(pool, page, 7)));
        ulong[] again = [.. Enumerable.Range(0, perSlab).Select(_ => pool.Rent(PagePool.LargestPageLog2))];
        foreach (ulong page in again)
            Fill(pool, page, 9);
        Assert.All(kept, page => Assert.True(Is(pool, page, 7)));
        Assert.All(again, page => Assert.True(Is(pool, page, 9)));
    }

    [Fact]
    public void Used_pages_move_to_huge_pages_once_and_keep_their_contents()
    {
        PagePool pool = new();
        List<ulong> pages = [];
        Use(HugePages.PageBytes / 4);
        Assert.Equal(0, pool.UseHugePages());
        Use(HugePages.PageBytes);
        Assert.Equal(HugePages.PageBytes / 4 * 5, pool.UseHugePages());
        Assert.Equal(0, pool.UseHugePages());
        Assert.All(pages, page => Assert.True(Is(pool, page, 7)));

        void Use(int bytes)
        {
            for (int i = 0; i < bytes >> PagePool.LargestPageLog2; i++)
            {
                pages.Add(pool.Rent(PagePool.LargestPageLog2));
                Fill(pool, pages[^1], 7);
            }
        }
    }

    private static unsafe void Fill(PagePool pool, ulong page, byte value) => new Span<byte>(pool.At(page), 1 << PagePool.LargestPageLog2).Fill(value);

    private static unsafe bool Is(PagePool pool, ulong page, byte value) => !new Span<byte>(pool.At(page), 1 << PagePool.LargestPageLog2).ContainsAnyExcept(value);

    /// <summary>
    /// Returns the store's memory outside its pages and the free space within them, as reported at each maintenance pass.
    /// </summary>
    private static long Held(StoreModel model)
    {
        while (model.Store.Maintain(1000))
        {
        }

        return model.Store.Keyspaces.Sum(static keyspace => keyspace.Statistics.LargeBytes + keyspace.Statistics.UsedSlotBytes - keyspace.Statistics.PageBytes);
    }
}
