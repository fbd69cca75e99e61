using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace Grid.Formats.Lz4;

/// <summary>
/// Encodes one block according to the LZ4 Block Format Description. The search is greedy and uses a hash table of the last position of each
/// six-byte sequence.
/// </summary>
/// <remarks>
/// <para>
/// A position is stored as the low 16 bits of its offset, which is enough for the 64 KiB match distance. This halves the table and keeps it
/// valid when the buffer slides by multiples of 64 KiB. A stale entry simply fails to match.
/// </para>
/// <para>
/// The encoder of K4os hashes shorter sequences into a smaller table, so it finds shorter matches and is slower. See "LZ4 encoders" in
/// src/docs/reference/benchmarks.md.
/// </para>
/// <para>Not thread-safe.</para>
/// </remarks>
internal sealed unsafe class Lz4BlockCompressor
{
    /// <summary>The maximum match distance, in bytes.</summary>
    public const int ReachBytes = 65_535;

    private const int TableLog2 = 14;
    private const int HashedBytes = 6;
    private const ulong HashFactor = 0x9E37_79B1_85EB_CA87;

    private const int MatchMin = 4;
    private const int LongLength = 15;
    private const int TailLiterals = 5;

    // No match starts in the last 12 bytes, so an 8-byte read at any earlier position is safe.
    private const int MatchlessTail = 12;
    private const int WideCopy = 16;

    // After 2^SkipLog2 bytes without a match, the search starts to skip bytes.
    private const int SkipLog2 = 6;

    private readonly ushort[] _places = new ushort[1 << TableLog2];

    /// <summary>Returns the maximum encoded size of a block of <paramref name="length"/> bytes.</summary>
    public static int OutputBytesMax(int length) => length + (length / 255) + 16;

    /// <summary>Clears the hash table.</summary>
    public void Reset() => _places.AsSpan().Clear();

    /// <summary>Encodes the bytes from <paramref name="start"/> onward, using up to 64 KiB before them as the dictionary.</summary>
    /// <param name="buffer">The dictionary and the block. Between calls, it can slide only by multiples of 64 KiB.</param>
    /// <param name="start">The offset of the block.</param>
    /// <param name="target">The output, with at least <see cref="OutputBytesMax"/> bytes.</param>
    /// <returns>The length of the encoded block.</returns>
    public int Encode(ReadOnlySpan<byte> buffer, int start, Span<byte> target)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(target.Length, OutputBytesMax(buffer.Length - start));
        if (start == buffer.Length)
        {
            target[0] = 0;
            return 1;
        }

        fixed (byte* from = buffer, to = target)
        fixed (ushort* places = _places)
            return (int)(Encode(from, from + start, from + buffer.Length, places, to, to + target.Length) - to);
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static byte* Encode(byte* buffer, byte* at, byte* end, ushort* places, byte* to, byte* toEnd)
    {
        byte* lowest = buffer + Math.Max(0, at - buffer - ReachBytes);
        byte* lastStart = end - MatchlessTail;
        byte* matchEnd = end - TailLiterals;
        byte* literals = at;
        while (true)
        {
            byte* match = Search(buffer, lowest, lastStart, places, ref at);
            if (match is null)
                break;
            while (at > literals && match > lowest && at[-1] == match[-1])
            {
                at--;
                match--;
            }

            int length = MatchMin + CountEqual(at + MatchMin, match + MatchMin, matchEnd);
            to = PutLiterals(literals, (int)(at - literals), end, to, toEnd, out byte* token);
            Unsafe.WriteUnaligned(to, (ushort)(at - match));
            to += sizeof(ushort);
            if (length - MatchMin < LongLength)
            {
                *token |= (byte)(length - MatchMin);
            }
            else
            {
                *token |= LongLength;
                to = PutLength(to, length - MatchMin - LongLength);
            }

            at += length;
            literals = at;
            if (at > lastStart)
                break;
            places[Hash(Unsafe.ReadUnaligned<ulong>(at - 2))] = (ushort)(at - 2 - buffer);
        }

        return PutLiterals(literals, (int)(end - literals), end, to, toEnd, out _);
    }

    /// <summary>
    /// Advances <paramref name="at"/> to the next four-byte match and returns the earlier occurrence, or null if there is none.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static byte* Search(byte* buffer, byte* lowest, byte* lastStart, ushort* places, ref byte* at)
    {
        byte* here = at;
        int skip = 1 << SkipLog2;
        while (here <= lastStart)
        {
            ulong bytes = Unsafe.ReadUnaligned<ulong>(here);
            nuint hash = Hash(bytes);
            int back = (ushort)((int)(here - buffer) - places[hash]);
            places[hash] = (ushort)(here - buffer);
            byte* match = here - back;
            if (back != 0 && match >= lowest && Unsafe.ReadUnaligned<uint>(match) == (uint)bytes)
            {
                at = here;
                return match;
            }

            here += skip++ >> SkipLog2;
        }

        return null;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static nuint Hash(ulong bytes) => (nuint)(((bytes << (64 - (8 * HashedBytes))) * HashFactor) >> (64 - TableLog2));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int CountEqual(byte* at, byte* match, byte* end)
    {
        byte* begin = at;

        // Most matches end within one vector, so the branch is predictable.
        for (; at <= end - Vector128<byte>.Count; at += Vector128<byte>.Count, match += Vector128<byte>.Count)
        {
            uint different = Vector128.Equals(Vector128.Load(at), Vector128.Load(match)).ExtractMostSignificantBits() ^ ushort.MaxValue;
            if (different != 0)
                return (int)(at - begin) + BitOperations.TrailingZeroCount(different);
        }

        while (at < end && *at == *match)
        {
            at++;
            match++;
        }

        return (int)(at - begin);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static byte* PutLiterals(byte* literals, int count, byte* end, byte* to, byte* toEnd, out byte* token)
    {
        token = to++;
        if (count < LongLength)
        {
            *token = (byte)(count << 4);
        }
        else
        {
            *token = LongLength << 4;
            to = PutLength(to, count - LongLength);
        }

        // Most runs are short, and a fixed-size copy is faster than an exact one.
        if (count <= WideCopy && literals + WideCopy <= end && to + WideCopy <= toEnd)
        {
            Unsafe.WriteUnaligned(to, Unsafe.ReadUnaligned<UInt128>(literals));
        }
        else
        {
            Unsafe.CopyBlockUnaligned(to, literals, (uint)count);
        }

        return to + count;
    }

    private static byte* PutLength(byte* to, int rest)
    {
        for (; rest >= byte.MaxValue; rest -= byte.MaxValue)
            *to++ = byte.MaxValue;
        *to++ = (byte)rest;
        return to;
    }
}
