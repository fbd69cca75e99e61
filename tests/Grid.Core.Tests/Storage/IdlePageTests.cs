using Grid.Storage;
using Grid.Storage.Pages;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests which free pages keep their physical memory.</summary>
public sealed class IdlePageTests
{
    private const int MiB = 1 << 20;

    private readonly List<(PageAdvice Advice, long Bytes)> _advices = [];
    private readonly PagePool _pool;

    public IdlePageTests() =>
        _pool = new PagePool { SystemPages = new HugePages(4096, (_, length, advice) => _advices.Add((advice, length))) };

    [Fact]
    public void The_last_slab_releases_its_memory_once_after_the_data_is_removed()
    {
        List<ulong> pages = Rent(8 * MiB);
        pages[1..].ForEach(_pool.ReturnBlock);

        Assert.Equal(0, _pool.GiveBackIdle());
        Assert.Equal((8 * MiB) - PagePool.BlockBytes, _pool.GiveBackIdle());
        Assert.Equal(0, _pool.GiveBackIdle());
        Assert.Equal(0, _pool.UseHugePages());
    }

    [Fact]
    public void Pages_that_were_never_used_are_not_released()
    {
        Rent(4 * MiB);
        for (int i = 0; i < 3; i++)
            _pool.GiveBackIdle();
        Assert.Empty(_advices);
    }

    [Fact]
    public void A_prepared_slab_is_kept_only_while_the_data_grows()
    {
        Rent(10 * MiB);
        Assert.Equal(1, _pool.Prepare());
        for (int i = 0; i < 3; i++)
        {
            Rent(MiB);
            Assert.Equal(0, _pool.GiveBackIdle());
        }

        Assert.Equal(PagePool.SlabBytes, _pool.GiveBackIdle());
    }

    [Fact]
    public void A_released_slab_returns_to_huge_pages_when_it_is_dense_again()
    {
        List<ulong> pages = Rent(8 * MiB);
        pages[..^1].ForEach(_pool.ReturnBlock);
        _pool.GiveBackIdle();
        _pool.GiveBackIdle();
        Assert.Equal(pages[0], Rent(4 * MiB)[0]);
        Assert.Equal(0, _pool.UseHugePages());

        Rent(4 * MiB);
        _advices.Clear();

        Assert.InRange(_pool.UseHugePages(), 8 * MiB, 9 * MiB);
        Assert.Equal([PageAdvice.HugePage, PageAdvice.Collapse], _advices.Select(static given => given.Advice).Distinct());
        Assert.InRange(_advices[0].Bytes, 8 * MiB, 11 * MiB);
    }

    private List<ulong> Rent(int bytes) => [.. Enumerable.Range(0, bytes / PagePool.BlockBytes).Select(_ => _pool.Rent(PagePool.LargestPageLog2))];
}
