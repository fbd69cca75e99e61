using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Silo.Telemetry;
using Grid.Silo.Time;
using Grid.Storage.Pages;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Copies;

/// <summary>Moves the parts of the managed heap that requests use to huge pages, while the silo is busy.</summary>
/// <remarks>
/// A small write touches a hundred objects of its shard and its replicas. In a virtual machine, translating their addresses takes as long
/// as loading them. Most distributions give huge pages only on request, and the runtime requests none. The garbage collector moves objects
/// and frees pages, so the requests are repeated.
/// </remarks>
internal sealed class HeapHugePages(CopyHost copies, OperationMeter operations, TimeProvider time, ILogger<HeapHugePages> logger)
    : SiloLoop
{
    /// <summary>The number of batches in a period from which the silo is busy.</summary>
    public const int BusyBatches = 500;

    /// <summary>Moving a region takes about a millisecond, in which the threads that use it wait.</summary>
    public const int MaxRegionsPerTick = 8;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private long _batches;
    private int _ticks;

    /// <summary>Returns the region of the heap that holds an object.</summary>
    public Func<object, nint> RegionOf { get; init; } = HugePages.RegionOf;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Does the work of one period.</summary>
    /// <param name="batches">The number of batches that the silo has answered since it started.</param>
    public void Tick(long batches)
    {
        bool isBusy = batches - _batches >= BusyBatches;
        _batches = batches;
        if (!isBusy)
            return;

        // New objects use a few regions in turn, so each period finds another one.
        HashSet<nint> regions = [RegionOf(new object())];
        IReadOnlyList<HostedCopy> all = copies.All;
        _ticks++;
        for (int i = 0; i < all.Count && regions.Count <= MaxRegionsPerTick - 2; i++)
        {
            HostedCopy hosted = all[(int)((uint)(_ticks + i) % all.Count)];
            regions.Add(RegionOf(hosted.Copy));
            regions.Add(RegionOf((object?)hosted.Primary ?? (object?)hosted.Replica ?? hosted));
        }

        foreach (nint region in regions)
            copies.Pages.SystemPages.CollapseRegion(region);
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
            Tick(operations.BatchCount);
    }
}
