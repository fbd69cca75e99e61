using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace Grid.Formats.Lz4;

/// <summary>A position at which the encoder searches for a match. Each pass sets further fields.</summary>
internal struct Lz4Anchor
{
    public int Position;
    public ushort Hash;

    /// <summary>The distance to the previous anchor with this hash.</summary>
    public ushort Distance;

    /// <summary>One bit for each of the eight preceding bytes, set if it does not match. The highest bit is the nearest byte.</summary>
    public byte DifferencesBefore;

    public int MatchEnd;
}

/// <summary>Finds anchors: positions whose byte is the smallest of the next four.</summary>
/// <remarks>
/// The rule depends on the content, so a repetition has the same anchors as its first occurrence, and the other positions need no probe.
/// </remarks>
internal static unsafe class Lz4Anchors
{
    public const int HashBits = 14;

    private const int HashedBytes = 6;
    private const int StepBytes = 64;

    /// <summary>The factor ends in zero bits, so that only the first <see cref="HashedBytes"/> affect the product.</summary>
    private const ulong HashFactor = 0x9E37_79B1_85EB_CA87 << (64 - (8 * HashedBytes));

    /// <summary>Lists the anchors in a range with their hashes, and returns the end of the list.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    public static Lz4Anchor* Find(byte* content, nint at, nint end, Lz4Anchor* anchor)
    {
        for (; at < end; at += StepBytes)
        {
            ulong found = DropNeighbors(FindMinima(content + at) | (FindMinima(content + at + (StepBytes / 2)) << (StepBytes / 2)));
            if (end - at < StepBytes)
                found &= (1UL << (int)(end - at)) - 1;
            for (; found != 0; found &= found - 1, anchor++)
            {
                nint position = at + (nint)ulong.TrailingZeroCount(found);
                anchor->Position = (int)position;
                anchor->Hash = (ushort)((Unsafe.ReadUnaligned<ulong>(content + position) * HashFactor) >> (64 - HashBits));
            }
        }

        return anchor;
    }

    /// <summary>Sets the distance of each anchor from the table, and enters the anchor there.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    public static void LookUp(Lz4Anchor* anchor, Lz4Anchor* end, ushort* positions, int slidBytes)
    {
        // Computing several addresses first keeps the CPU from delaying each load until it knows the address of the previous store.
        for (; anchor + 4 <= end; anchor += 4)
        {
            ushort* first = positions + anchor[0].Hash;
            ushort* second = positions + anchor[1].Hash;
            ushort* third = positions + anchor[2].Hash;
            ushort* fourth = positions + anchor[3].Hash;
            Exchange(anchor, first, slidBytes);
            Exchange(anchor + 1, second, slidBytes);
            Exchange(anchor + 2, third, slidBytes);
            Exchange(anchor + 3, fourth, slidBytes);
        }

        for (; anchor < end; anchor++)
            Exchange(anchor, positions + anchor->Hash, slidBytes);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Exchange(Lz4Anchor* anchor, ushort* entry, int slidBytes)
    {
        int position = anchor->Position + slidBytes;
        anchor->Distance = (ushort)(position - *entry);
        *entry = (ushort)position;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong FindMinima(byte* at)
    {
        Vector256<byte> bytes = Vector256.Load(at);
        Vector256<byte> following = Vector256.Min(Vector256.Min(Vector256.Load(at + 1), Vector256.Load(at + 2)), Vector256.Load(at + 3));
        return Vector256.Equals(Vector256.Min(bytes, following), bytes).ExtractMostSignificantBits();
    }

    /// <summary>
    /// Drops the anchors one or two bytes after another, which mostly find the same match. A longer chain of every second byte, as in
    /// UTF-16, remains.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong DropNeighbors(ulong anchors)
    {
        anchors &= ~(anchors << 1);
        return anchors & (~(anchors << 2) | (anchors << 4));
    }
}
