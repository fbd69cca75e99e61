using System.Runtime.CompilerServices;

namespace Grid.Storage.Index;

/// <summary>
/// Striped sequence locks that let concurrent readers detect writes. A number is odd during a change and different after it. Segments map
/// to the 64 stripes by page number.
/// </summary>
/// <remarks>
/// The barriers cost nothing on x64 and are required on Arm64. That of <see cref="Enter"/> also publishes all earlier writes: a reader that
/// sees any part of a change sees new segments complete, and sees the offsets and the revoked lease that were written before it. The
/// barrier of <see cref="IsUnchanged"/> orders the reader's plain loads before its validation and before all of its later checks.
/// </remarks>
internal sealed class SequenceStripes
{
    public const int Count = 64;

    private readonly long[] _numbers = new long[Count];

    public static int MemoryBytes => Count * sizeof(long);

    /// <summary>Starts a change. Changes of one stripe do not nest.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Enter(uint page)
    {
        _numbers[(int)(page % Count)]++;
        Volatile.WriteBarrier();
    }

    /// <summary>Ends a change.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Exit(uint page)
    {
        Volatile.WriteBarrier();
        _numbers[(int)(page % Count)]++;
    }

    /// <summary>Forces every read in progress to retry.</summary>
    public void InvalidateAll()
    {
        Volatile.WriteBarrier();
        foreach (ref long number in _numbers.AsSpan())
            number += 2;
        Volatile.WriteBarrier();
    }

    /// <summary>Starts a read. Returns false while a write is in progress.</summary>
    public bool TryBegin(uint page, out long number)
    {
        number = Volatile.Read(ref _numbers[(int)(page % Count)]);
        return (number & 1) == 0;
    }

    /// <summary>Returns whether the stripe is unchanged since <see cref="TryBegin"/> returned <paramref name="number"/>.</summary>
    public bool IsUnchanged(uint page, long number)
    {
        Volatile.ReadBarrier();
        return Volatile.Read(ref _numbers[(int)(page % Count)]) == number;
    }
}
