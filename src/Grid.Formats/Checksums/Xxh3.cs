using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace Grid.Formats.Checksums;

/// <summary>Computes the 64-bit XXH3 hash with seed 0, with the same results as <see cref="XxHash3"/>.</summary>
/// <remarks>
/// Use the library except for the bytes of a full sync. Its loop for long input is not precompiled, and is a hundred times slower until
/// the JIT has recompiled it. The AVX2 loop here is optimized from its first call.
/// </remarks>
internal static class Xxh3
{
    private const int MaxShortBytes = 240;
    private const int StripeBytes = 64;
    private const int HalfStripeBytes = 32;
    private const int SecretBytes = 192;

    /// <summary>The secret advances by this many bytes for each stripe of a block.</summary>
    private const int SecretStep = 8;
    private const int StripesPerBlock = (SecretBytes - StripeBytes) / SecretStep;
    private const int LastStripeSecret = SecretBytes - StripeBytes - 7;
    private const int MergeSecret = 11;

    private const uint Prime32A = 0x9E37_79B1;
    private const uint Prime32B = 0x85EB_CA77;
    private const uint Prime32C = 0xC2B2_AE3D;
    private const ulong Prime64A = 0x9E37_79B1_85EB_CA87;
    private const ulong Prime64B = 0xC2B2_AE3D_27D4_EB4F;
    private const ulong Prime64C = 0x1656_67B1_9E37_79F9;
    private const ulong Prime64D = 0x85EB_CA77_C2B2_AE63;
    private const ulong Prime64E = 0x27D4_EB2F_1656_67C5;
    private const ulong AvalanchePrime = 0x1656_6791_9E37_79F9;

    /// <summary>The default secret of the xxHash specification.</summary>
    private static ReadOnlySpan<byte> Secret =>
    [
        0xB8, 0xFE, 0x6C, 0x39, 0x23, 0xA4, 0x4B, 0xBE, 0x7C, 0x01, 0x81, 0x2C, 0xF7, 0x21, 0xAD, 0x1C,
        0xDE, 0xD4, 0x6D, 0xE9, 0x83, 0x90, 0x97, 0xDB, 0x72, 0x40, 0xA4, 0xA4, 0xB7, 0xB3, 0x67, 0x1F,
        0xCB, 0x79, 0xE6, 0x4E, 0xCC, 0xC0, 0xE5, 0x78, 0x82, 0x5A, 0xD0, 0x7D, 0xCC, 0xFF, 0x72, 0x21,
        0xB8, 0x08, 0x46, 0x74, 0xF7, 0x43, 0x24, 0x8E, 0xE0, 0x35, 0x90, 0xE6, 0x81, 0x3A, 0x26, 0x4C,
        0x3C, 0x28, 0x52, 0xBB, 0x91, 0xC3, 0x00, 0xCB, 0x88, 0xD0, 0x65, 0x8B, 0x1B, 0x53, 0x2E, 0xA3,
        0x71, 0x64, 0x48, 0x97, 0xA2, 0x0D, 0xF9, 0x4E, 0x38, 0x19, 0xEF, 0x46, 0xA9, 0xDE, 0xAC, 0xD8,
        0xA8, 0xFA, 0x76, 0x3F, 0xE3, 0x9C, 0x34, 0x3F, 0xF9, 0xDC, 0xBB, 0xC7, 0xC7, 0x0B, 0x4F, 0x1D,
        0x8A, 0x51, 0xE0, 0x4B, 0xCD, 0xB4, 0x59, 0x31, 0xC8, 0x9F, 0x7E, 0xC9, 0xD9, 0x78, 0x73, 0x64,
        0xEA, 0xC5, 0xAC, 0x83, 0x34, 0xD3, 0xEB, 0xC3, 0xC5, 0x81, 0xA0, 0xFF, 0xFA, 0x13, 0x63, 0xEB,
        0x17, 0x0D, 0xDD, 0x51, 0xB7, 0xF0, 0xDA, 0x49, 0xD3, 0x16, 0x55, 0x26, 0x29, 0xD4, 0x68, 0x9E,
        0x2B, 0x16, 0xBE, 0x58, 0x7D, 0x47, 0xA1, 0xFC, 0x8F, 0xF8, 0xB8, 0xD1, 0x7A, 0xD0, 0x31, 0xCE,
        0x45, 0xCB, 0x3A, 0x8F, 0x95, 0x16, 0x04, 0x28, 0xAF, 0xD7, 0xFB, 0xCA, 0xBB, 0x4B, 0x40, 0x7E,
    ];

    /// <summary>Returns the hash of <paramref name="input"/>.</summary>
    public static ulong Hash(ReadOnlySpan<byte> input) =>
        input.Length > MaxShortBytes && Avx2.IsSupported ? HashLong(input) : XxHash3.HashToUInt64(input);

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static ulong HashLong(ReadOnlySpan<byte> input)
    {
        ref byte secret = ref MemoryMarshal.GetReference(Secret);
        ref byte data = ref MemoryMarshal.GetReference(input);
        Vector256<ulong> low = Vector256.Create(Prime32C, Prime64A, Prime64B, Prime64C);
        Vector256<ulong> high = Vector256.Create(Prime64D, Prime32B, Prime64E, Prime32A);

        // The last stripe is handled separately, and overlaps the previous one unless the length is a multiple of the stripe size.
        int last = input.Length - StripeBytes;
        for (int at = 0, key = 0; at < last; at += StripeBytes)
        {
            low = Accumulate(low, Load(ref data, at), Load(ref secret, key));
            high = Accumulate(high, Load(ref data, at + HalfStripeBytes), Load(ref secret, key + HalfStripeBytes));
            key += SecretStep;
            if (key < StripesPerBlock * SecretStep)
                continue;
            low = Scramble(low, Load(ref secret, key));
            high = Scramble(high, Load(ref secret, key + HalfStripeBytes));
            key = 0;
        }

        low = Accumulate(low, Load(ref data, last), Load(ref secret, LastStripeSecret));
        high = Accumulate(high, Load(ref data, last + HalfStripeBytes), Load(ref secret, LastStripeSecret + HalfStripeBytes));
        low ^= Load(ref secret, MergeSecret);
        high ^= Load(ref secret, MergeSecret + HalfStripeBytes);
        ulong hash = ((ulong)input.Length * Prime64A) + Fold(low[0], low[1]) + Fold(low[2], low[3]) + Fold(high[0], high[1]) + Fold(high[2], high[3]);
        return Avalanche(hash);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong Avalanche(ulong hash)
    {
        hash = (hash ^ (hash >> 37)) * AvalanchePrime;
        return hash ^ (hash >> 32);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ulong> Load(ref byte start, int offset) => Vector256.LoadUnsafe(ref start, (uint)offset).AsUInt64();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ulong> Accumulate(Vector256<ulong> sums, Vector256<ulong> data, Vector256<ulong> key)
    {
        const byte SwapLanes = 0b01_00_11_10;
        Vector256<ulong> mixed = data ^ key;
        return sums + (Avx2.Shuffle(data.AsUInt32(), SwapLanes).AsUInt64() + Avx2.Multiply(mixed.AsUInt32(), (mixed >> 32).AsUInt32()));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ulong> Scramble(Vector256<ulong> sums, Vector256<ulong> key)
    {
        Vector256<ulong> mixed = sums ^ (sums >> 47) ^ key;
        Vector256<uint> prime = Vector256.Create(Prime32A);
        return Avx2.Multiply(mixed.AsUInt32(), prime) + (Avx2.Multiply((mixed >> 32).AsUInt32(), prime) << 32);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong Fold(ulong first, ulong second) => Math.BigMul(first, second, out ulong low) ^ low;
}
