using Grid.Storage;
using Grid.Storage.Index;
using Grid.Storage.Pages;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests that the storage engine is safe with each size of OS page, and when pages are reused under a reader.</summary>
public sealed unsafe class SystemPageTests
{
    [Theory]
    [InlineData(4 << 10)]
    [InlineData(16 << 10)]
    [InlineData(64 << 10)]
    public void Releasing_idle_memory_leaves_the_pages_in_use_intact(int systemPageBytes)
    {
        const int PageLog2 = PagePool.SmallestPageLog2;
        long released = 0;
        PagePool pool = new() { SystemPages = new HugePages(systemPageBytes, Advise) };
        ulong[] pages = [.. Enumerable.Range(0, 3 * (PagePool.SlabBytes >> PageLog2)).Select(_ => pool.Rent(PageLog2))];
        Random random = new(1);
        ILookup<bool, ulong> isKept = pages.ToLookup(_ => random.Next(40) == 0);
        foreach (ulong page in isKept[true])
            new Span<byte>(pool.At(page), 1 << PageLog2).Fill(7);
        foreach (ulong page in isKept[false])
            pool.Return(page);

        pool.GiveBackIdle();
        pool.GiveBackIdle();

        Assert.Equal(0, isKept[true].Count(page => new Span<byte>(pool.At(page), 1 << PageLog2).ContainsAnyExcept((byte)7)));
        Assert.InRange(released, PagePool.SlabBytes, 3L * PagePool.SlabBytes);

        // Like Linux, this rejects an unaligned address and rounds the length up.
        void Advise(nint address, nint length, PageAdvice advice)
        {
            if (advice != PageAdvice.DontNeed || address % systemPageBytes != 0)
                return;
            int bytes = (int)((length + systemPageBytes - 1) & -systemPageBytes);
            new Span<byte>((void*)address, bytes).Clear();
            released += bytes;
        }
    }

    [Theory]
    [InlineData(4 << 10, true)]
    [InlineData(16 << 10, false)]
    [InlineData(64 << 10, false)]
    public void Huge_pages_are_requested_only_where_they_are_smaller_than_a_slab(int systemPageBytes, bool areRequested)
    {
        List<PageAdvice> advices = [];
        HugePages system = new(systemPageBytes, (_, _, advice) => advices.Add(advice));
        byte[] slab = GC.AllocateArray<byte>(HugePages.PageBytes, pinned: true);

        system.Back(slab);
        system.Collapse(slab, slab.Length);
        system.Allow(slab, allowed: true);

        Assert.Equal(areRequested ? [PageAdvice.HugePage, PageAdvice.Collapse] : [], advices.Distinct());
    }

    /// <summary>A reader can still be probing a segment's page when that is reused for arbitrary bytes.</summary>
    [Fact]
    public void A_reader_that_finds_an_address_beyond_its_slab_retries()
    {
        PagePool pool = new();
        using ShardStore store = new(pool);
        Keyspace keyspace = store.GetOrCreate(0, "keys");
        ulong hash = KeyHash.Compute("key"u8);
        keyspace.Set("key"u8, hash, "value"u8, 0, 1);
        ulong page = (ulong)HashIndex.PageOf(keyspace.Contents!.Index.Directory[0]) << (Segment.PageLog2 - PagePool.UnitLog2);
        Span<ulong> slots = new Span<ulong>(pool.At(page), Segment.Words)[1..];
        ref ulong slot = ref slots[slots.IndexOfAnyExcept(0UL)];
        ulong intact = slot;

        slot |= PagePool.UnitMask;
        SharedLookup lookup = keyspace.LookupShared("key"u8, hash, out _);
        slot = intact;

        Assert.Equal(SharedLookup.Torn, lookup);
    }
}
