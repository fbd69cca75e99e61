using Grid.Silo.Copies;

namespace Grid.Tests.Silo;

/// <summary>A process whose sizes a test sets, and that counts its collections.</summary>
internal sealed class FakeProcess : IProcessMemory
{
    public long ResidentBytes { get; set; } = 200 << 20;

    public long MappedFileBytes { get; set; }

    public long HeapBytes { get; set; } = 20 << 20;

    public long FreeHeapBytes { get; set; }

    public TimeSpan CpuTime { get; set; }

    public TimeSpan YoungPause { get; set; }

    public int FullCollections { get; private set; }

    public int YoungCollections { get; private set; }

    public int Compactions { get; private set; }

    public int NativeTrims { get; private set; }

    public void TrimNativeHeap() => NativeTrims++;

    public void CollectInBackground() => FullCollections++;

    public TimeSpan CollectYoung()
    {
        YoungCollections++;
        return YoungPause;
    }

    public TimeSpan Compact()
    {
        Compactions++;
        return TimeSpan.Zero;
    }
}
