using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace Grid.Storage.Index;

/// <summary>
/// The layout of a segment: one page of 512 words. Word 0: entry count in the low half, number of the first
/// overflow page in the high half. Words 1 to 511: slots in the order of their tags, or 0.
/// </summary>
/// <remarks>
/// <para>
/// A slot holds a 24-bit tag above a 40-bit address. At depth d, the tag is the 24 hash bits that start 8 * (d / 8) bits from the top, so a
/// split reads keys only when the depth reaches a multiple of 8. The tag bits beyond the depth, scaled to 480, give the slot's home
/// position. Entries are sorted and lie at or after their home with no gap in between, so a segment can be read in hash order.
/// </para>
/// <para>
/// Overflow pages exist only at the depth limit, which is reached by deliberately colliding keys or early in a hash-ordered load. They are
/// unordered: word 0 as above, then contiguous slots.
/// </para>
/// </remarks>
internal static unsafe class Segment
{
    public const int PageLog2 = 12;
    public const int PageBytes = 1 << PageLog2;
    public const int Words = PageBytes / sizeof(ulong);
    public const int Homes = 480;
    public const int EntriesMax = 440;
    public const int AddressBits = 40;
    public const ulong AddressMask = (1UL << AddressBits) - 1;
    public const int TagBits = 24;
    public const uint TagMask = (1u << TagBits) - 1;

    /// <summary>Returns the tag of a hash in a segment of the given depth.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint Tag(ulong hash, int depth) => (uint)((hash << (depth & ~7)) >> AddressBits);

    /// <summary>Returns the first word at which an entry with this tag can be stored.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Home(uint tag, int depth) => 1 + (int)((((tag << (depth & 7)) & TagMask) * (ulong)Homes) >> TagBits);

    /// <summary>Returns how many slots from a tag's home position on hold smaller tags, up to 8. At least 8 slots follow every home.</summary>
    /// <remarks>A loop would end at a position that the CPU cannot predict.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int CountBefore(ref readonly ulong home, uint tag)
    {
        // Subtracting 1 makes an empty slot the largest value, and changes no tag because an address is never 0.
        Vector256<ulong> limit = Vector256.Create((ulong)tag << AddressBits);
        uint first = Vector256.LessThan(Vector256.LoadUnsafe(in home) - Vector256<ulong>.One, limit).ExtractMostSignificantBits();
        uint second = Vector256.LessThan(Vector256.LoadUnsafe(in home, 4) - Vector256<ulong>.One, limit).ExtractMostSignificantBits();
        return BitOperations.TrailingZeroCount(~(first | (second << 4)));
    }

    /// <summary>Returns the word at which the search for a tag starts: no earlier one can hold it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Seek(ulong* page, uint tag, int depth)
    {
        int home = Home(tag, depth);
        return home + CountBefore(in page[home], tag);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint TagOf(ulong slot) => (uint)(slot >> AddressBits);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ulong Slot(uint tag, ulong address) => ((ulong)tag << AddressBits) | address;

    public static int Count(ulong* page) => (int)(uint)page[0];

    public static uint Overflow(ulong* page) => (uint)(page[0] >> 32);

    public static void SetHeader(ulong* page, int count, uint overflow) => page[0] = (uint)count | ((ulong)overflow << 32);

    /// <summary>Returns the first empty word at or after <paramref name="at"/>, or <see cref="Words"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int FindGap(ulong* page, int at)
    {
        while (at < Words && page[at] != 0)
            at++;
        return at;
    }

    /// <summary>Removes the entry at word <paramref name="at"/> and shifts displaced entries back.</summary>
    public static void Remove(ulong* page, int at, int depth)
    {
        int next = at + 1;
        while (next < Words && page[next] != 0 && Home(TagOf(page[next]), depth) < next)
            next++;
        int moved = next - at - 1;
        Buffer.MemoryCopy(page + at + 1, page + at, moved * sizeof(ulong), moved * sizeof(ulong));
        page[next - 1] = 0;
        page[0]--;
    }

    /// <summary>Fills a page with sorted slots.</summary>
    /// <returns>The number of slots that fit. The rest belong in overflow pages.</returns>
    public static int Fill(ulong* page, ReadOnlySpan<ulong> sorted, int depth)
    {
        new Span<ulong>(page, Words).Clear();
        int last = 0;
        int placed = 0;
        while (placed < sorted.Length && placed < EntriesMax)
        {
            int at = Math.Max(last + 1, Home(TagOf(sorted[placed]), depth));
            if (at >= Words)
                break;
            page[at] = sorted[placed++];
            last = at;
        }

        SetHeader(page, placed, 0);
        return placed;
    }
}
