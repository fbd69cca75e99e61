using Grid.Storage;

namespace Grid.Silo.Copies;

/// <summary>
/// Returns the runtime's free memory to the operating system while the process is idle. The garbage collector keeps that memory for reuse,
/// and only a compaction releases all of it. A compaction pauses the process, so <see cref="GridProcessOptions.CompactHeapWhenIdle"/> must
/// allow it, and it runs only if it is short and likely to release something.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class IdleCompaction(PagePool pages, IProcessMemory process)
{
    /// <summary>
    /// The pause grows with the objects that a compaction can move. Slabs are pinned, and the data's arrays count separately.
    /// </summary>
    public const long MaxMovableBytes = 64 << 20;

    /// <summary>
    /// Large values and logs are few arrays without references, so they move several times faster than other objects. Beside more of them,
    /// the runtime's free memory is a small part of the process.
    /// </summary>
    public const long MaxArrayBytes = 256 << 20;

    /// <summary>This much removed data or idle buffers are worth a compaction.</summary>
    public const long MinGarbageBytes = 4 << 20;

    /// <summary>
    /// This much growth is worth a compaction. It is more than the young generations of an idle process take back after one.
    /// </summary>
    public const long MinGrowthBytes = 16 << 20;

    /// <summary>A load and its removal take several compactions. On average, at most one runs per minute.</summary>
    public const int MaxBurst = 10;

    private const int SecondsPerCompaction = 60;

    /// <summary>Heartbeats allocate slowly, and would fill a budget that the garbage collector has sized for a busy process.</summary>
    private const long CollectYoungFromBytes = 1 << 20;

    /// <summary>This many short collections in a row must precede a compaction.</summary>
    private const int ShortCollections = 2;

    /// <summary>
    /// A collection of the young generations that takes longer shows that the machine is short of CPU time. The process then only appears
    /// to be idle, and a compaction could pause it for seconds. The limit allows for a few time slices of other processes.
    /// </summary>
    private static readonly TimeSpan MaxYoungPause = TimeSpan.FromMilliseconds(15);

    private readonly IdleDetector _idle = new();
    private int _creditSeconds = MaxBurst * SecondsPerCompaction;
    private int _secondsWithoutGarbage;
    private long _garbageBytes;
    private long _leastOverheadBytes;
    private long _leastHeapBytes;
    private int _shortCollections;
    private bool _hasCollected;

    /// <summary>The resident memory that holds neither data nor program files.</summary>
    private long OverheadBytes => process.ResidentBytes - process.MappedFileBytes - pages.Memory.UsedBytes;

    /// <summary>Compacts the heap if that is due. Call this once a second.</summary>
    /// <param name="garbageBytes">The memory that the silo has left to the garbage collector since the previous call.</param>
    /// <returns>The length of the pause, or null if the heap was not compacted.</returns>
    public TimeSpan? Tick(long garbageBytes)
    {
        _creditSeconds = Math.Min(_creditSeconds + 1, MaxBurst * SecondsPerCompaction);
        _garbageBytes += garbageBytes;
        _hasCollected &= garbageBytes < MinGarbageBytes;
        _secondsWithoutGarbage = garbageBytes >= MinGarbageBytes ? 0 : Math.Min(_secondsWithoutGarbage + 1, IdleDetector.IdleSeconds);
        if (!_idle.Sample(process.CpuTime))
        {
            _shortCollections = 0;
            return null;
        }

        long overheadBytes = OverheadBytes;
        long heapBytes = process.HeapBytes;
        _leastOverheadBytes = Math.Min(_leastOverheadBytes, overheadBytes);
        _leastHeapBytes = Math.Min(_leastHeapBytes, heapBytes);
        bool isWorthwhile = _garbageBytes >= MinGarbageBytes || overheadBytes - _leastOverheadBytes >= MinGrowthBytes;

        // Wait for the end of a removal, so that one compaction covers it.
        bool isWanted = isWorthwhile && _secondsWithoutGarbage == IdleDetector.IdleSeconds && _creditSeconds >= SecondsPerCompaction;

        // The compaction stays wanted while the heap is too large, because backlogs keep removed values for a while.
        long arrayBytes = Math.Clamp(pages.Memory.UsedBytes - pages.RentedBytes, 0, MaxArrayBytes);
        bool isSmall = heapBytes - pages.SlabBytesHeld - arrayBytes <= MaxMovableBytes;
        if (isWanted && !isSmall && !_hasCollected)
        {
            process.CollectInBackground();
            _hasCollected = true;
            return null;
        }

        bool isDue = isWanted && isSmall;
        if (isDue || heapBytes - _leastHeapBytes >= CollectYoungFromBytes)
            CollectYoung();
        return isDue && _shortCollections == ShortCollections ? Compact() : null;
    }

    private TimeSpan Compact()
    {
        _creditSeconds -= SecondsPerCompaction;
        _secondsWithoutGarbage = 0;
        TimeSpan pause = process.Compact();
        _hasCollected = false;
        _garbageBytes = 0;
        _leastOverheadBytes = OverheadBytes;
        _leastHeapBytes = process.HeapBytes;
        return pause;
    }

    private void CollectYoung()
    {
        bool isShort = process.CollectYoung() <= MaxYoungPause;
        _leastHeapBytes = process.HeapBytes;
        _shortCollections = isShort ? Math.Min(_shortCollections + 1, ShortCollections) : 0;

        // Start a new observation, which postpones the next collection.
        if (!isShort)
            _idle.Reset();
    }
}
