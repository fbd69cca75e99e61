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

    private HugePages Recorder => new(4096, (address, length, advice) => _requests.Add((address, length, advice)));

    [Fact]
    public void A_busy_silo_collapses_a_limited_number_of_whole_pages()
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
        using HeapHugePages heap = new(copies, OperationMeter.Unpublished, TimeProvider.System, NullLogger<HeapHugePages>.Instance);
        _requests.Clear();
        Array.ForEach(batches, heap.Tick);
    }
}
