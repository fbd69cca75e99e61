using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace Grid.Storage;

/// <summary>Asks the CPU to load memory into its cache. A hint never faults and changes nothing.</summary>
internal static class CacheHints
{
    public const int LineBytes = 64;

    /// <summary>Prefetches cache lines from the start of <paramref name="bytes"/>, whatever its length.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static unsafe void Prefetch(ReadOnlySpan<byte> bytes, int lines) =>
        Prefetch(Unsafe.AsPointer(ref MemoryMarshal.GetReference(bytes)), lines);

    /// <summary>Prefetches cache lines from a variable.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static unsafe void Prefetch(ref byte start, int lines) => Prefetch(Unsafe.AsPointer(ref start), lines);

    /// <summary>Prefetches cache lines from the start of an object, without reading it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static unsafe void PrefetchObject(object? target, int lines)
    {
        if (target is not null)
            Prefetch((void*)Unsafe.As<object, nint>(ref target), lines);
    }

    /// <summary>Prefetches cache lines from an address, which need not be valid.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static unsafe void Prefetch(void* start, int lines)
    {
        for (int line = 0; Sse.IsSupported && line < lines; line++)
            Sse.Prefetch0((byte*)start + (line * LineBytes));
    }
}
