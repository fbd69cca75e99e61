using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace Grid.Formats.Lz4;

/// <summary>Computes xxHash32 with seed 0, the checksum of LZ4 frames, for content that arrives in parts.</summary>
/// <remarks>
/// The implementation in System.IO.Hashing makes five calls per 16 bytes until the JIT has recompiled it twice, which takes most of a first
/// sync. This loop is optimized from its first call. The struct is mutable: do not copy it or store it in a read-only field.
/// </remarks>
internal struct Lz4Checksum()
{
    private const uint Prime1 = 0x9E37_79B1;
    private const uint Prime2 = 0x85EB_CA77;
    private const uint Prime3 = 0xC2B2_AE3D;
    private const uint Prime4 = 0x27D4_EB2F;
    private const uint Prime5 = 0x1656_67B1;
    private const int StripeBytes = 16;

    private uint _lane0 = unchecked(Prime1 + Prime2);
    private uint _lane1 = Prime2;
    private uint _lane2;
    private uint _lane3 = unchecked(0 - Prime1);
    private long _length;
    private Stripe _tail;

    /// <summary>The checksum of the content so far.</summary>
    public readonly uint Value
    {
        get
        {
            uint hash = (uint)_length + (_length < StripeBytes
                ? Prime5
                : uint.RotateLeft(_lane0, 1) + uint.RotateLeft(_lane1, 7) + uint.RotateLeft(_lane2, 12) + uint.RotateLeft(_lane3, 18));
            ReadOnlySpan<byte> tail = _tail[..TailBytes];
            for (; tail.Length >= sizeof(uint); tail = tail[sizeof(uint)..])
                hash = uint.RotateLeft(hash + (BinaryPrimitives.ReadUInt32LittleEndian(tail) * Prime3), 17) * Prime4;
            foreach (byte single in tail)
                hash = uint.RotateLeft(hash + (single * Prime5), 11) * Prime1;
            hash = (hash ^ (hash >> 15)) * Prime2;
            hash = (hash ^ (hash >> 13)) * Prime3;
            return hash ^ (hash >> 16);
        }
    }

    private readonly int TailBytes => (int)_length & (StripeBytes - 1);

    /// <summary>Returns the checksum of <paramref name="content"/>.</summary>
    public static uint Of(ReadOnlySpan<byte> content)
    {
        Lz4Checksum checksum = new();
        checksum.Append(content);
        return checksum.Value;
    }

    /// <summary>Returns the checksums of four blocks. With similar lengths, this is much faster than <see cref="Of"/>.</summary>
    /// <remarks>Each round of a checksum waits for the previous one, so only the rounds of different blocks can overlap.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static Vector128<uint> OfFour(ReadOnlySpan<byte> a, ReadOnlySpan<byte> b, ReadOnlySpan<byte> c, ReadOnlySpan<byte> d)
    {
        int shared = Math.Min(Math.Min(a.Length, b.Length), Math.Min(c.Length, d.Length)) & -StripeBytes;
        if (!Vector128.IsHardwareAccelerated || !BitConverter.IsLittleEndian)
            shared = 0;
        Lz4Checksum start = new();
        Vector128<uint> lanesA = Vector128.Create(start._lane0, start._lane1, start._lane2, start._lane3);
        Vector128<uint> lanesB = lanesA, lanesC = lanesA, lanesD = lanesA;
        for (nuint at = 0; at < (nuint)shared; at += StripeBytes)
        {
            lanesA = Round(lanesA, a, at);
            lanesB = Round(lanesB, b, at);
            lanesC = Round(lanesC, c, at);
            lanesD = Round(lanesD, d, at);
        }

        return Vector128.Create(Finish(lanesA, a, shared), Finish(lanesB, b, shared), Finish(lanesC, c, shared), Finish(lanesD, d, shared));
    }

    /// <summary>Adds the next part of the content.</summary>
    public void Append(ReadOnlySpan<byte> content)
    {
        int held = TailBytes;
        _length += content.Length;
        if (held > 0)
        {
            int taken = Math.Min(StripeBytes - held, content.Length);
            content[..taken].CopyTo(_tail[held..]);
            if (held + taken < StripeBytes)
                return;
            AppendStripes(_tail);
            content = content[taken..];
        }

        int whole = content.Length & -StripeBytes;
        AppendStripes(content[..whole]);
        content[whole..].CopyTo(_tail);
    }

    /// <summary>Returns the checksum of a block, given the lanes after its first <paramref name="done"/> bytes.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static uint Finish(Vector128<uint> lanes, ReadOnlySpan<byte> block, int done)
    {
        Lz4Checksum checksum = new() { _lane0 = lanes[0], _lane1 = lanes[1], _lane2 = lanes[2], _lane3 = lanes[3], _length = done };
        checksum.Append(block[done..]);
        return checksum.Value;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<uint> Round(Vector128<uint> lanes, ReadOnlySpan<byte> block, nuint offset)
    {
        lanes += Vector128.LoadUnsafe(ref MemoryMarshal.GetReference(block), offset).AsUInt32() * Vector128.Create(Prime2);
        return ((lanes << 13) | (lanes >> 19)) * Vector128.Create(Prime1);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Round(uint lane, ref byte input, int offset)
    {
        uint word = Unsafe.ReadUnaligned<uint>(ref Unsafe.Add(ref input, offset));
        if (!BitConverter.IsLittleEndian)
            word = BinaryPrimitives.ReverseEndianness(word);
        return BitOperations.RotateLeft(lane + (word * Prime2), 13) * Prime1;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void AppendStripes(scoped ReadOnlySpan<byte> stripes)
    {
        (uint lane0, uint lane1, uint lane2, uint lane3) = (_lane0, _lane1, _lane2, _lane3);
        ref byte at = ref MemoryMarshal.GetReference(stripes);
        ref byte end = ref Unsafe.Add(ref at, stripes.Length);
        for (; Unsafe.IsAddressLessThan(ref at, ref end); at = ref Unsafe.Add(ref at, StripeBytes))
        {
            lane0 = Round(lane0, ref at, 0);
            lane1 = Round(lane1, ref at, 4);
            lane2 = Round(lane2, ref at, 8);
            lane3 = Round(lane3, ref at, 12);
        }

        (_lane0, _lane1, _lane2, _lane3) = (lane0, lane1, lane2, lane3);
    }

    [InlineArray(StripeBytes)]
    private struct Stripe
    {
        private byte _first;
    }
}
