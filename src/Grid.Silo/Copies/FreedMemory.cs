using Grid.Formats.Buffers;
using Grid.Node.Time;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Copies;

/// <summary>
/// Returns memory freed by deletes, expiry, clears and dropped copies to the operating system within a minute. The memory is kept briefly
/// for reuse, because a dropped replica is usually reloaded, and touching new memory takes a large share of a load's time.
/// </summary>
internal sealed partial class FreedMemory(
    PagePool pages,
    IOptions<GridProcessOptions> options,
    TimeProvider time,
    ILogger<FreedMemory> logger) : SiloLoop
{
    /// <summary>How long freed memory is kept: longer than a replica takes to attach again and start its sync.</summary>
    public static readonly TimeSpan Kept = TimeSpan.FromSeconds(10);

    /// <summary>Releasing this much forces a garbage collection, because the GC would not reclaim large objects soon on its own.</summary>
    private const long CollectFromBytes = 128 << 20;

    /// <summary>This much forces a collection only after the GC has been idle for a while. A busy silo collects often enough.</summary>
    private const long CollectWhenQuietFromBytes = 16 << 20;
    private const int QuietSeconds = 20;

    /// <summary>
    /// The GC keeps free memory of large objects for 5 more collections, and of small objects for 20. Collections continue until it has
    /// returned that memory.
    /// </summary>
    private const int MinCollectionsInARow = 6;
    private const int MaxCollectionsInARow = 24;

    /// <summary>A request starts no collection while the previous one is running, or if the runtime has no background collections.</summary>
    private const int MaxRequestsInARow = 3 * MaxCollectionsInARow;

    /// <summary>The GC keeps about this much free memory for new objects in any case.</summary>
    private const long RetainedBytes = 32 << 20;

    /// <summary>How long buffers, and pages in partly used slabs, must be idle before they are released.</summary>
    private const int IdleSeconds = 10;

    /// <summary>Growth at this rate indicates that data is being loaded.</summary>
    private const long LoadBytesPerSecond = 16 << 20;

    /// <summary>A silo with less data gains nothing from huge pages, which would commit the untouched parts of its pages.</summary>
    private const long HugePagesFromBytes = 8 << 20;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private IdleCompaction? _compaction;
    private long _seconds;
    private long _rentedBytes;
    private long _garbageBytes;
    private int _collectionsSeen;
    private int _collectionsBefore;
    private int _requestsInARow;
    private long _peakArrayBytes;
    private bool _isCollecting;
    private int _quietSeconds;

    /// <summary>The process whose garbage is collected.</summary>
    public IProcessMemory Process { get; init; } = new ProcessMemory();

    /// <summary>The pool of the large buffers.</summary>
    public BytePool Buffers { get; init; } = BytePool.Instance;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Does the work of one second.</summary>
    public void Tick()
    {
        long bufferBytes = 0;
        if (++_seconds % IdleSeconds == 0)
        {
            pages.GiveBackIdle();
            bufferBytes = Buffers.Trim();

            // This does not pause the process, and the JIT compiler uses the native heap for minutes after the start.
            if (options.Value.StartGarbageCollections || options.Value.CompactHeapWhenIdle)
                Process.TrimNativeHeap();
        }

        UseHugePagesUnlessLoading();
        long slabBytes = pages.GiveBack();
        long garbageBytes = slabBytes + bufferBytes + pages.Memory.TakeDropped();
        if (options.Value.StartGarbageCollections)
            CollectInBackground(slabBytes, garbageBytes);
        if (options.Value.CompactHeapWhenIdle)
            CompactIfIdle(garbageBytes);
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
            Tick();
    }

    private void CollectInBackground(long slabBytes, long garbageBytes)
    {
        NoteCollections();
        _garbageBytes += garbageBytes;

        // Logs return their arrays to the buffer pool, which drops most of them, so only the total shows that they are garbage.
        long arrayBytes = pages.Memory.UsedBytes - pages.RentedBytes;
        _peakArrayBytes = Math.Max(_peakArrayBytes, arrayBytes);
        long shrunkBytes = _peakArrayBytes - arrayBytes;
        bool isDueWhenQuiet = Math.Max(_garbageBytes, shrunkBytes) >= CollectWhenQuietFromBytes;
        if (Math.Max(slabBytes, shrunkBytes) >= CollectFromBytes || (isDueWhenQuiet && _quietSeconds >= QuietSeconds))
        {
            _isCollecting = true;
            _garbageBytes = 0;
            _peakArrayBytes = arrayBytes;
            _collectionsBefore = _collectionsSeen;
            _requestsInARow = 0;
        }

        int collections = _collectionsSeen - _collectionsBefore;
        bool isReturned = _isCollecting && collections >= MinCollectionsInARow && Process.FreeHeapBytes < RetainedBytes;
        if (isReturned || collections >= MaxCollectionsInARow || _requestsInARow == MaxRequestsInARow)
            _isCollecting = false;
        if (!_isCollecting)
            return;
        _requestsInARow++;
        Process.CollectInBackground();
    }

    private void CompactIfIdle(long garbageBytes)
    {
        _compaction ??= new IdleCompaction(pages, Process);
        if (_compaction.Tick(garbageBytes) is not { } pause)
            return;
        _garbageBytes = 0;
        _peakArrayBytes = pages.Memory.UsedBytes - pages.RentedBytes;
        _isCollecting = false;
        long residentBytes = Process.ResidentBytes;
        LogCompacted(pause.TotalMilliseconds, residentBytes);
    }

    /// <summary>Moving pages would compete with a load for CPU time, and be repeated as their slabs fill.</summary>
    private void UseHugePagesUnlessLoading()
    {
        (long before, _rentedBytes) = (_rentedBytes, pages.RentedBytes);
        if (_rentedBytes >= HugePagesFromBytes && _rentedBytes - before < LoadBytesPerSecond)
            pages.UseHugePages();
    }

    private void NoteCollections()
    {
        int collections = Process.FullCollections;
        _quietSeconds = collections == _collectionsSeen ? _quietSeconds + 1 : 0;
        _collectionsSeen = collections;
    }

    [LoggerMessage(EventId = 1660, Level = LogLevel.Debug,
        Message = "Compacted the heap of the idle process in {PauseMs} ms; {ResidentBytes} bytes are resident")]
    private partial void LogCompacted(double pauseMs, long residentBytes);
}
