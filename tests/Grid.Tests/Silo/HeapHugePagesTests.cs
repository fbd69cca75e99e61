using Grid.Node.Copies;
using Grid.Silo.Copies;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Grid.Storage.Pages;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which requests a silo makes for its managed heap.</summary>
public sealed class HeapHugePagesTests
{
    private readonly List<(nint Address, nint Length, PageAdvice Advice)> _requests = [];
    private Func<object, nint> _regionOf = HugePages.RegionOf;

    private HugePages Recorder => new(4096, (address, length, advice) => _requests.Add((address, length, advice)));

    [Fact]
    public void A_busy_silo_collapses_whole_pages()
    {
        Tick(Recorder, HeapHugePages.BusyBatches);

        Assert.InRange(_requests.Count, 2, 2 * HeapHugePages.MaxRegionsPerTick);
        Assert.All(_requests, static request =>
        {
            Assert.Equal(PageAdvice.Collapse, request.Advice);
            Assert.Equal(HugePages.PageBytes, request.Length);
            Assert.Equal(0, request.Address % HugePages.PageBytes);
        });
    }

    [Fact]
    public void Objects_in_many_regions_do_not_raise_the_limit()
    {
        const int PagesPerRegion = 2;
        nint region = 0;
        _regionOf = _ => region += PagesPerRegion * HugePages.PageBytes;

        Tick(Recorder, HeapHugePages.BusyBatches);

        Assert.InRange(_requests.Count / PagesPerRegion, HeapHugePages.MaxRegionsPerTick - 1, HeapHugePages.MaxRegionsPerTick);
    }

    [Theory]
    [InlineData("always madvise [never]\n", false)]
    [InlineData("always [madvise] never\n", true)]
    [InlineData("[always] madvise never\n", true)]
    [InlineData(null, true)]
    public void The_mode_of_the_system_can_disable_huge_pages(string? mode, bool areRequested)
    {
        string file = Path.Combine(Path.GetTempPath(), $"grid-test-{Guid.NewGuid():N}");
        if (mode is not null)
            File.WriteAllText(file, mode);
        HugePages system = Recorder.WithModeFrom(file);
        File.Delete(file);

        Tick(system, HeapHugePages.BusyBatches);

        Assert.Equal(areRequested, _requests.Count > 0);
    }

    [Fact]
    public void A_silo_with_few_requests_leaves_its_heap_alone()
    {
        Tick(Recorder, HeapHugePages.BusyBatches - 1, 2 * (HeapHugePages.BusyBatches - 1));

        Assert.Empty(_requests);
    }

    [Fact]
    public void A_silo_without_huge_pages_leaves_its_heap_alone()
    {
        Tick(Recorder.WithOrdinaryPages(), HeapHugePages.BusyBatches);

        Assert.Empty(_requests);
    }

    private void Tick(HugePages system, params long[] batches)
    {
        using CopyHost copies = new("silo", new PagePool { SystemPages = system });
        for (int shard = 0; shard < 64; shard++)
            copies.GetOrCreate(shard);
        using HeapHugePages heap = new(copies, OperationMeter.Unpublished, TimeProvider.System, NullLogger<HeapHugePages>.Instance)
        {
            RegionOf = _regionOf,
        };
        _requests.Clear();
        Array.ForEach(batches, heap.Tick);
    }
}
