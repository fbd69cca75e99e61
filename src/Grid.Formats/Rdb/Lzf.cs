namespace Grid.Formats.Rdb;

/// <summary>Decompresses strings in RDB files, which use the format of M. Lehmann's LibLZF.</summary>
internal static class Lzf
{
    /// <summary>The maximum expansion ratio: three input bytes can encode a 264-byte match.</summary>
    public const int LargestRatio = 88;

    private const int LiteralMax = 32;

    /// <summary>Decompresses all of <paramref name="source"/> into exactly the length of <paramref name="target"/>.</summary>
    /// <returns>False if the input is malformed or has another length.</returns>
    public static bool TryDecompress(ReadOnlySpan<byte> source, Span<byte> target)
    {
        int from = 0, to = 0;
        while (from < source.Length)
        {
            int control = source[from++];
            if (control < LiteralMax)
            {
                int count = control + 1;
                if (count > source.Length - from || count > target.Length - to)
                    return false;
                source.Slice(from, count).CopyTo(target[to..]);
                from += count;
                to += count;
                continue;
            }

            int length = control >> 5;
            if (length == 7)
            {
                if (from == source.Length)
                    return false;
                length += source[from++];
            }

            length += 2;
            if (from == source.Length)
                return false;
            int start = to - (((control & 0x1F) << 8) | source[from++]) - 1;
            if (start < 0 || length > target.Length - to)
                return false;
            CopyMatch(target, start, to, length);
            to += length;
        }

        return to == target.Length;
    }

    /// <summary>Decompresses the start of a compressed string, up to the length of <paramref name="target"/>.</summary>
    /// <returns>The number of bytes produced.</returns>
    public static int DecompressHead(ReadOnlySpan<byte> source, Span<byte> target)
    {
        int from = 0, to = 0;
        while (from < source.Length && to < target.Length)
        {
            int control = source[from++];
            if (control < LiteralMax)
            {
                int count = Math.Min(control + 1, Math.Min(source.Length - from, target.Length - to));
                source.Slice(from, count).CopyTo(target[to..]);
                from += count;
                to += count;
                continue;
            }

            int length = control >> 5;
            int extra = length == 7 ? 1 : 0;
            if (from + extra >= source.Length)
                break;
            length += 2 + (extra > 0 ? source[from] : 0);
            int start = to - (((control & 0x1F) << 8) | source[from + extra]) - 1;
            if (start < 0)
                break;
            from += extra + 1;
            length = Math.Min(length, target.Length - to);
            CopyMatch(target, start, to, length);
            to += length;
        }

        return to;
    }

    // A match that overlaps its own output repeats the pattern, so each copy doubles what the next one can take.
    private static void CopyMatch(Span<byte> target, int start, int to, int length)
    {
        for (int end = to + length; to < end;)
        {
            int count = Math.Min(to - start, end - to);
            target.Slice(start, count).CopyTo(target[to..]);
            to += count;
        }
    }
}
