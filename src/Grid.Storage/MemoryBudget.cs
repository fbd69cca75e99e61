using Grid.Formats.Buffers;
using Grid.Storage.Eviction;
using Grid.Storage.Retention;

namespace Grid.Storage;

/// <summary>How close a process is to its memory limit for data.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum MemoryPressure
{
    /// <summary>Usage is well below the limit, or there is no limit.</summary>
    None = 0,

    /// <summary>Usage is above 63/64 of the limit. Keyspaces that allow eviction evict the excess.</summary>
    Crowded = 1,

    /// <summary>Usage is above 255/256 of the limit. The remainder covers a write's overhead, such as a new page or log block.</summary>
    Full = 2,
}

/// <summary>
/// Tracks the memory of all copies in a process, including loads and logs, against a limit. Accounting is per page and array, not per
/// operation. The budget never rejects an allocation, because a replica must apply what its primary decided.
/// </summary>
/// <remarks>Thread-safe.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MemoryBudget
{
    private const int CrowdedFromLastPartOf = 64;
    private const int FullFromLastPartOf = 256;

    private long _usedBytes;
    private long _bytesMax;
    private long _bytesFound;
    private long _droppedBytes;
    private long _logBytes;
    private long _evictedLogBytes;
    private bool _isHeapTaken;

    /// <summary>
    /// The bytes used by pages (excluding free slots), large values, logs and use tables. A keyspace reports its share in steps of 16 KiB.
    /// </summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>The configured limit in bytes, or 0 for none.</summary>
    public long BytesMax
    {
        get => Volatile.Read(ref _bytesMax);
        set => Volatile.Write(ref _bytesMax, value);
    }

    /// <summary>Whether an allocation failed and the process has not recovered, regardless of the configured limit.</summary>
    public bool IsExhausted => Volatile.Read(ref _bytesFound) != 0;

    /// <summary>
    /// The effective limit in bytes: the lower of <see cref="BytesMax"/> and the usage at which memory ran out, or 0 for none.
    /// </summary>
    public long LimitBytes
    {
        get
        {
            long most = BytesMax, found = Volatile.Read(ref _bytesFound);
            return found != 0 && !IsHeapTaken && (most == 0 || found < most) ? found : most;
        }
    }

    /// <summary>How close usage is to the effective limit.</summary>
    public MemoryPressure Pressure
    {
        get
        {
            long most = LimitBytes;
            if (most == 0)
                return MemoryPressure.None;
            long used = UsedBytes;
            return IsFull(used, most) ? MemoryPressure.Full : ExcessBytes(used, most) > 0 ? MemoryPressure.Crowded : MemoryPressure.None;
        }
    }

    /// <summary>The part of <see cref="UsedBytes"/> that holds logs.</summary>
    internal long LogBytes => Volatile.Read(ref _logBytes);

    /// <summary>The size of the logs' mutations that are on disk instead of in memory.</summary>
    internal long EvictedLogBytes => Volatile.Read(ref _evictedLogBytes);

    /// <summary>
    /// Whether the data is leaving because other objects have taken the heap. A failed allocation then sets no limit, which would evict the
    /// entries from the other silos' copies too.
    /// </summary>
    internal bool IsHeapTaken
    {
        get => Volatile.Read(ref _isHeapTaken);
        set => Volatile.Write(ref _isHeapTaken, value);
    }

    /// <summary>Called after each failed allocation, possibly under a lock. It must not block.</summary>
    internal Action? Exhausted { get; set; }

    /// <summary>Dates the uses of the entries that share this budget.</summary>
    internal UseClock UseClock { get; } = new();

    /// <summary>The budgets for state other than data. It is not part of <see cref="UsedBytes"/>.</summary>
    internal RetainedMemory Retained { get; set; } = new(Heap.LimitBytes);

    /// <summary>Returns how far usage is above the level of <see cref="MemoryPressure.Crowded"/>.</summary>
    internal static long ExcessBytes(long usedBytes, long bytesMax) => usedBytes - bytesMax + (bytesMax / CrowdedFromLastPartOf);

    /// <summary>Returns whether usage is so high that writes are rejected unless entries can be evicted.</summary>
    public static bool IsFull(long usedBytes, long bytesMax) => usedBytes > bytesMax - (bytesMax / FullFromLastPartOf);

    /// <summary>
    /// Makes the current usage the limit after a failed allocation, so that later writes are rejected instead of failing.
    /// </summary>
    public void NoteExhausted()
    {
        Volatile.Write(ref _bytesFound, Math.Max(UsedBytes, 1));
        Exhausted?.Invoke();
    }

    /// <summary>Records that memory is available again.</summary>
    public void NoteRoom() => Volatile.Write(ref _bytesFound, 0);

    /// <summary>Adds to the usage. A negative value subtracts.</summary>
    public void Take(long bytes) => Interlocked.Add(ref _usedBytes, bytes);

    /// <summary>Adds to <see cref="LogBytes"/>, but not to the usage. A negative value subtracts.</summary>
    internal void CountLogBytes(long bytes) => Interlocked.Add(ref _logBytes, bytes);

    /// <summary>Adds to <see cref="EvictedLogBytes"/>. A negative value subtracts.</summary>
    internal void CountEvictedLogBytes(long bytes) => Interlocked.Add(ref _evictedLogBytes, bytes);

    /// <summary>Subtracts bytes that now await garbage collection.</summary>
    public void Drop(long bytes)
    {
        Take(-bytes);
        Interlocked.Add(ref _droppedBytes, bytes);
    }

    /// <summary>Returns the bytes dropped since the previous call.</summary>
    public long TakeDropped() => Interlocked.Exchange(ref _droppedBytes, 0);
}
