using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace Grid.Formats.Lz4;

/// <summary>Writes the sequences of an LZ4 block: a token with two lengths, the literals, and the distance of a match.</summary>
internal static unsafe class Lz4Sequences
{
    /// <summary>Literals are copied in units of this size, so both buffers need this much slack.</summary>
    public const int CopyBytes = 32;

    /// <summary>From this value on, a length continues after the token.</summary>
    private const int LongLength = 15;

    /// <summary>Writes the selected matches with the literals from <paramref name="at"/> on, and returns the end of the output.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    public static byte* Write(byte* content, nint at, Lz4Anchor* anchors, ulong selected, byte* output)
    {
        for (; selected != 0; selected &= selected - 1)
        {
            Lz4Anchor* anchor = anchors + ulong.TrailingZeroCount(selected);
            nint matchEnd = anchor->MatchEnd;
            ushort distance = anchor->Distance;

            // A negative count means that the match overlaps the previous one. It then starts where that one ends.
            nint literals = anchor->Position - at - byte.LeadingZeroCount(anchor->DifferencesBefore);
            literals &= ~(literals >> 31);
            nint length = matchEnd - at - literals - Lz4Matches.MinBytes;
            if (literals <= CopyBytes && length <= byte.MaxValue)
                output = WriteShort(Vector256.Load(content + at), literals, distance, length, output);
            else
                output = WriteLong(content + at, literals, distance, length, output);
            at = matchEnd;
        }

        return output;
    }

    /// <summary>Writes the last sequence of a block, which has no match.</summary>
    public static byte* WriteLast(byte* content, nint literals, byte* output) => WriteLiterals(content, literals, 0, output);

    /// <summary>Avoids branches: it always writes a second byte for each length, and keeps that byte only if the length is long.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static byte* WriteShort(Vector256<byte> content, nint literals, ushort distance, nint length, byte* output)
    {
        // Each mask is -1 for a long length, and otherwise 0.
        nint literalsMask = (LongLength - 1 - literals) >> 31;
        nint lengthMask = (LongLength - 1 - length) >> 31;
        output[0] = (byte)(((literals | literalsMask) << 4) | ((length | lengthMask) & LongLength));
        output[1] = (byte)(literals - LongLength);
        output = output + 1 - literalsMask;
        content.Store(output);
        output += literals;
        Unsafe.WriteUnaligned(output, distance);
        output[sizeof(ushort)] = (byte)(length - LongLength);
        return output + sizeof(ushort) - lengthMask;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static byte* WriteLong(byte* content, nint literals, ushort distance, nint length, byte* output)
    {
        output = WriteLiterals(content, literals, length, output);
        Unsafe.WriteUnaligned(output, distance);
        return WriteRestOfLength(length, output + sizeof(ushort));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining | MethodImplOptions.AggressiveOptimization)]
    private static byte* WriteLiterals(byte* content, nint literals, nint length, byte* output)
    {
        *output = (byte)((Math.Min(literals, LongLength) << 4) | Math.Min(length, LongLength));
        output = WriteRestOfLength(literals, output + 1);
        for (nint copied = 0; copied < literals; copied += CopyBytes)
            Vector256.Load(content + copied).Store(output + copied);
        return output + literals;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static byte* WriteRestOfLength(nint length, byte* output)
    {
        for (length -= LongLength; length >= 0; length -= byte.MaxValue)
            *output++ = (byte)Math.Min(length, byte.MaxValue);
        return output;
    }
}
