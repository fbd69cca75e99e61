using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace Grid.Formats.Lz4;

/// <summary>Compares anchors with their earlier occurrences, and greedily selects the matches to write.</summary>
internal static unsafe class Lz4Matches
{
    /// <summary>The shortest match that the format allows.</summary>
    public const int MinBytes = 4;

    /// <summary>A match must end at least this far after the previous one, which it may overlap.</summary>
    public const int MinNewBytes = 5;

    /// <summary>How far before its anchor a match can start.</summary>
    public const int BytesBefore = 8;

    /// <summary>The most anchors in one call.</summary>
    public const int GroupSize = 64;

    private const int ComparedBytes = 32;
    private const int BytesAfter = ComparedBytes - BytesBefore;

    /// <summary>Sets the extent of each anchor's match, and returns a bit for each selected anchor.</summary>
    /// <param name="content">The buffer.</param>
    /// <param name="anchor">The first anchor.</param>
    /// <param name="end">The end of the anchors.</param>
    /// <param name="covered">The end of the previous match.</param>
    /// <param name="limit">The position at which all matches end, at least <see cref="MinBytes"/> after each anchor.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    public static ulong Select(byte* content, Lz4Anchor* anchor, Lz4Anchor* end, nint covered, nint limit)
    {
        ulong selected = 0;
        for (ulong bit = 1; anchor < end; anchor++, bit += bit)
        {
            nint position = anchor->Position;
            uint differences = Compare(content + position - BytesBefore, anchor->Distance);
            anchor->DifferencesBefore = (byte)differences;
            differences >>= BytesBefore;
            nint length = (nint)uint.TrailingZeroCount(differences);
            nint matchEnd = position + length;
            if (differences == 0 || matchEnd > limit)
            {
                if (anchor->Distance == 0 || position + BytesAfter <= covered)
                    continue;
                matchEnd = FindEnd(content, position + BytesAfter, anchor->Distance, limit);
            }

            // The sign bits make the decision, because a branch would be unpredictable.
            anchor->MatchEnd = (int)matchEnd;
            nint newBytes = matchEnd - covered;
            nint rejected = ((newBytes - MinNewBytes) | (length - MinBytes)) >> 31;
            covered += newBytes & ~rejected;
            selected |= bit & ~(ulong)rejected;
        }

        return selected;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static nint FindEnd(byte* content, nint at, nint distance, nint limit)
    {
        for (nint equal = ComparedBytes; equal == ComparedBytes && at < limit; at += equal)
            equal = (nint)uint.TrailingZeroCount(Compare(content + at, distance));
        return Math.Min(at, limit);
    }

    /// <summary>Returns a bit for each of the next bytes that differs from its earlier occurrence.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Compare(byte* at, nint distance) =>
        ~Vector256.Equals(Vector256.Load(at), Vector256.Load(at - distance)).ExtractMostSignificantBits();
}
