using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Formats.Buffers;

/// <summary>Copies many kilobytes from one pooled buffer to another.</summary>
/// <remarks>
/// <see cref="Span{T}.CopyTo"/> leaves long copies to the C library, which uses <c>rep movsb</c> before glibc 2.40. On AMD Zen 3 and 4, that
/// instruction is 15 times slower if the target lies up to 31 bytes after the source, modulo 4 KiB. Pooled arrays, whose sizes are powers
/// of two, often do.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class BulkCopy
{
    /// <summary>Copies <paramref name="source"/> to the start of <paramref name="target"/>. They must not overlap.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The target is too short.</exception>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static void Copy(ReadOnlySpan<byte> source, Span<byte> target)
    {
        ref byte from = ref MemoryMarshal.GetReference(source);
        ref byte to = ref MemoryMarshal.GetReference(target[..source.Length]);
        nuint size = (nuint)Vector<byte>.Count, at = 0;
        for (; at + (2 * size) <= (nuint)source.Length; at += 2 * size)
        {
            (Vector<byte> first, Vector<byte> second) = (Vector.LoadUnsafe(ref from, at), Vector.LoadUnsafe(ref from, at + size));
            first.StoreUnsafe(ref to, at);
            second.StoreUnsafe(ref to, at + size);
        }

        source[(int)at..].CopyTo(target[(int)at..]);
    }

    /// <inheritdoc cref="Copy(ReadOnlySpan{byte}, Span{byte})"/>
    public static void Copy(in ReadOnlySequence<byte> source, Span<byte> target)
    {
        foreach (ReadOnlyMemory<byte> segment in source)
        {
            Copy(segment.Span, target);
            target = target[segment.Length..];
        }
    }
}
