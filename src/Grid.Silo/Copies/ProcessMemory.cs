using System.Buffers.Text;
using System.Diagnostics;
using System.Runtime;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Grid.Silo.Copies;

/// <summary>Measures and collects the memory of a process.</summary>
internal interface IProcessMemory
{
    /// <summary>The resident memory in bytes.</summary>
    long ResidentBytes { get; }

    /// <summary>The part of <see cref="ResidentBytes"/> that is mapped from files, or 0 if the OS does not report it.</summary>
    long MappedFileBytes { get; }

    /// <summary>The size of the managed objects in bytes, including garbage.</summary>
    long HeapBytes { get; }

    /// <summary>The memory that the garbage collector held without any objects in it, after the last collection.</summary>
    long FreeHeapBytes { get; }

    /// <summary>The CPU time that the process has used.</summary>
    TimeSpan CpuTime { get; }

    /// <summary>The number of collections of the oldest generation so far, from any cause.</summary>
    int FullCollections { get; }

    /// <summary>Starts a full collection that runs alongside the other threads. Does nothing if the runtime would have to pause them.</summary>
    void CollectInBackground();

    /// <summary>Pauses the process to collect the young generations, which takes about a millisecond.</summary>
    /// <returns>The length of the pause.</returns>
    TimeSpan CollectYoung();

    /// <summary>Pauses the process to compact the managed heap, and returns all its free memory to the OS.</summary>
    /// <returns>The length of the pause.</returns>
    TimeSpan Compact();

    /// <summary>Returns the memory that the JIT compiler and TLS have freed, and that the C library keeps, to the OS.</summary>
    void TrimNativeHeap();
}

/// <summary>The memory of this process.</summary>
internal sealed partial class ProcessMemory : IProcessMemory
{
    private bool _canTrimNativeHeap = OperatingSystem.IsLinux();

    public long ResidentBytes => Environment.WorkingSet;

    public long MappedFileBytes => OperatingSystem.IsLinux() ? ReadStatusBytes("RssFile:"u8) : 0;

    public long HeapBytes => GC.GetTotalMemory(forceFullCollection: false);

    public long FreeHeapBytes
    {
        get
        {
            GCMemoryInfo last = GC.GetGCMemoryInfo();
            return last.TotalCommittedBytes - last.HeapSizeBytes;
        }
    }

    public TimeSpan CpuTime => Environment.CpuUsage.TotalTime;

    public int FullCollections => GC.CollectionCount(GC.MaxGeneration);

    public void CollectInBackground()
    {
        // Batch means that concurrent collection is disabled, and a collection would end a region without collections.
        if (GCSettings.LatencyMode is not (GCLatencyMode.Batch or GCLatencyMode.NoGCRegion))
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
    }

    public TimeSpan CollectYoung() => Collect(generation: 1, GCCollectionMode.Forced);

    public TimeSpan Compact() => Collect(GC.MaxGeneration, GCCollectionMode.Aggressive);

    public void TrimNativeHeap()
    {
        try
        {
            if (_canTrimNativeHeap)
                _ = TrimMalloc(0);
        }
        catch (Exception missing) when (missing is EntryPointNotFoundException or DllNotFoundException)
        {
            // Only glibc has the function.
            _canTrimNativeHeap = false;
        }
    }

    /// <summary>Returns a size from <c>proc_pid_status(5)</c>, or 0 if a sandbox hides it.</summary>
    private static long ReadStatusBytes(ReadOnlySpan<byte> label)
    {
        Span<byte> status = stackalloc byte[4096];
        try
        {
            using SafeFileHandle file = File.OpenHandle("/proc/self/status");
            status = status[..RandomAccess.Read(file, status, fileOffset: 0)];
        }
        catch (Exception unavailable) when (unavailable is IOException or UnauthorizedAccessException)
        {
            return 0;
        }

        int start = status.IndexOf(label);
        ReadOnlySpan<byte> value = start < 0 ? default : status[(start + label.Length)..].TrimStart(" \t"u8);
        return Utf8Parser.TryParse(value, out long kibibytes, out _) ? kibibytes << 10 : 0;
    }

    private static TimeSpan Collect(int generation, GCCollectionMode mode)
    {
        long began = Stopwatch.GetTimestamp();
        GC.Collect(generation, mode, blocking: true, compacting: true);
        return Stopwatch.GetElapsedTime(began);
    }

    // https://man7.org/linux/man-pages/man3/malloc_trim.3.html
    [LibraryImport("libc", EntryPoint = "malloc_trim")]
    private static partial int TrimMalloc(nuint padding);
}
