using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Copies;

/// <summary>
/// Returns memory freed by deletes, expiry, clears and dropped copies to the operating system within 30 seconds. The memory is kept briefly
/// for reuse, because a dropped replica is usually reloaded, and touching new memory takes a large share of a load's time.
/// </summary>
internal sealed class FreedMemory(PagePool pages, IOptions<GridProcessOptions> process, TimeProvider time, ILogger<FreedMemory> logger)
    : SiloLoop
{
    /// <summary>How long freed memory is kept: longer than a replica takes to attach again and start its sync.</summary>
    public static readonly TimeSpan Kept = TimeSpan.FromSeconds(10);

    /// <summary>Releasing this much forces a garbage collection, because the GC would not reclaim large objects soon on its own.</summary>
    private const long CollectFromBytes = 128 << 20;

    /// <summary>This much forces a collection only after the GC has been idle for a while. A busy silo collects often enough.</summary>
    private const long CollectWhenQuietFromBytes = 16 << 20;
    private const int QuietSeconds = 20;

    /// <summary>The GC keeps free large-object memory for five more collections.</summary>
    private const int CollectionsInARow = 6;

    /// <summary>How long pages in partly used slabs must be idle before they are released.</summary>
    private const int IdleSeconds = 10;

    /// <summary>Growth at this rate indicates that data is being loaded.</summary>
    private const long LoadBytesPerSecond = 16 << 20;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private long _rentedBytes;
    private long _garbageBytes;
    private int _collectionsSeen;
    private int _collectionsToCome;
    private int _quietSeconds;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        for (int second = 1; await timer.WaitForNextTickAsync(stopping); second++)
        {
            if (second % IdleSeconds == 0)
                pages.GiveBackIdle();
            UseHugePagesUnlessLoading();
            NoteCollections();
            long slabBytes = pages.GiveBack();
            _garbageBytes += slabBytes + pages.Memory.TakeDropped();
            if (slabBytes >= CollectFromBytes || (_garbageBytes >= CollectWhenQuietFromBytes && _quietSeconds >= QuietSeconds))
                (_collectionsToCome, _garbageBytes) = (CollectionsInARow, 0);
            if (_collectionsToCome == 0 || !process.Value.StartGarbageCollections)
                continue;
            _collectionsToCome--;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }

    /// <summary>Moving pages would compete with a load for CPU time, and be repeated as their slabs fill.</summary>
    private void UseHugePagesUnlessLoading()
    {
        (long before, _rentedBytes) = (_rentedBytes, pages.RentedBytes);
        if (_rentedBytes - before < LoadBytesPerSecond)
            pages.UseHugePages();
    }

    private void NoteCollections()
    {
        int collections = GC.CollectionCount(GC.MaxGeneration);
        _quietSeconds = collections == _collectionsSeen ? _quietSeconds + 1 : 0;
        _collectionsSeen = collections;
    }
}
