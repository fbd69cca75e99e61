using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace Grid.Storage.Collections;

/// <summary>Copies up to a few KiB between ranges that can overlap. The runtime would call native code for those, at a cost.</summary>
internal static class ShortCopy
{
    private const int Step = 32;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Move(ref byte source, ref byte destination, int length)
    {
        if (length > 2 * Step)
            MoveLong(ref source, ref destination, (nuint)length);
        else if (length > 0)
            MoveShort(ref source, ref destination, (nuint)length);
    }

    private static void MoveShort(ref byte source, ref byte destination, nuint length)
    {
        if (length >= Step)
        {
            MoveEnds<Vector256<byte>>(ref source, ref destination, length);
        }
        else if (length >= 16)
        {
            MoveEnds<Vector128<byte>>(ref source, ref destination, length);
        }
        else if (length >= sizeof(ulong))
        {
            MoveEnds<ulong>(ref source, ref destination, length);
        }
        else if (length >= sizeof(uint))
        {
            MoveEnds<uint>(ref source, ref destination, length);
        }
        else if (length >= sizeof(ushort))
        {
            MoveEnds<ushort>(ref source, ref destination, length);
        }
        else
        {
            destination = source;
        }
    }

    /// <summary>Copies the first and the last word of a range that is one to two words long.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void MoveEnds<TWord>(ref byte source, ref byte destination, nuint length)
        where TWord : struct
    {
        nuint lastAt = length - (nuint)Unsafe.SizeOf<TWord>();
        TWord first = Unsafe.ReadUnaligned<TWord>(ref source);
        TWord last = Unsafe.ReadUnaligned<TWord>(ref Unsafe.Add(ref source, lastAt));
        Unsafe.WriteUnaligned(ref destination, first);
        Unsafe.WriteUnaligned(ref Unsafe.Add(ref destination, lastAt), last);
    }

    /// <summary>Reads both ends first and writes them last. The loop between them writes only to aligned addresses.</summary>
    private static unsafe void MoveLong(ref byte source, ref byte destination, nuint length)
    {
        nuint lastAt = length - Step;
        Vector256<byte> first = Vector256.LoadUnsafe(ref source);
        Vector256<byte> last = Vector256.LoadUnsafe(ref source, lastAt);
        nuint address = (nuint)Unsafe.AsPointer(ref destination);
        if (Unsafe.IsAddressLessThan(ref destination, ref source))
        {
            nuint at = Step - (address % Step);
            for (; at + (3 * Step) < lastAt; at += 4 * Step)
                MoveBlock(ref Unsafe.Add(ref source, at), ref Unsafe.Add(ref destination, at));
            for (; at < lastAt; at += Step)
                Vector256.LoadUnsafe(ref source, at).StoreUnsafe(ref destination, at);
        }
        else
        {
            nint at = (nint)(lastAt - ((address + length) % Step));
            for (; at > 3 * Step; at -= 4 * Step)
                MoveBlock(ref Unsafe.Add(ref source, at - (3 * Step)), ref Unsafe.Add(ref destination, at - (3 * Step)));
            for (; at > 0; at -= Step)
                Vector256.LoadUnsafe(ref source, (nuint)at).StoreUnsafe(ref destination, (nuint)at);
        }

        first.StoreUnsafe(ref destination);
        last.StoreUnsafe(ref destination, lastAt);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void MoveBlock(ref byte source, ref byte destination)
    {
        Vector256<byte> first = Vector256.LoadUnsafe(ref source);
        Vector256<byte> second = Vector256.LoadUnsafe(ref source, Step);
        Vector256<byte> third = Vector256.LoadUnsafe(ref source, 2 * Step);
        Vector256<byte> fourth = Vector256.LoadUnsafe(ref source, 3 * Step);
        first.StoreUnsafe(ref destination);
        second.StoreUnsafe(ref destination, Step);
        third.StoreUnsafe(ref destination, 2 * Step);
        fourth.StoreUnsafe(ref destination, 3 * Step);
    }
}
