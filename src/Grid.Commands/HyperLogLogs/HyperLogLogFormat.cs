using System.Buffers.Binary;
using System.Runtime.Intrinsics;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;

namespace Grid.Commands.HyperLogLogs;

/// <summary>The string in which Redis and Valkey store a HyperLogLog: a header and the registers, in a dense or a sparse encoding.</summary>
/// <remarks>
/// The header is <c>HYLL</c>, the encoding, three unused bytes, and a cached count whose highest bit marks it as stale. Dense registers have 6
/// bits each, lowest bit first. Sparse ones are runs: <c>00llllll</c> and <c>01llllll llllllll</c> of zeros, and <c>1vvvvvll</c> of a value.
/// Lengths and values are stored minus 1.
/// </remarks>
internal static class HyperLogLogFormat
{
    public const int HeaderBytes = 16;

    /// <summary>The offset of the byte that has <see cref="StaleBit"/>.</summary>
    public const int StaleOffset = HeaderBytes - 1;
    public const byte StaleBit = 0x80;

    private const int RegisterBits = 6;
    private const int RegisterMask = (1 << RegisterBits) - 1;
    private const int VectorLeadBytes = 4;
    private const int DenseBytes = HeaderBytes + (HyperLogLog.Registers * RegisterBits / 8);

    /// <summary>The size from which the servers switch to the dense encoding by default.</summary>
    private const int MaxSparseBytes = 3000;
    private const int MaxSparseValue = 32, MaxValueRun = 4, MaxShortZeroRun = 64;
    private const byte Dense = 0, Sparse = 1;

    /// <summary>Validates the header of a string, and returns whether its encoding is dense.</summary>
    /// <exception cref="CommandException">The string is not a HyperLogLog.</exception>
    public static bool IsDense(ReadOnlySpan<byte> header, int length) =>
        length >= HeaderBytes && header.StartsWith("HYLL"u8) && (header[4] == Sparse || (header[4] == Dense && length == DenseBytes))
            ? header[4] == Dense
            : throw new CommandException("WRONGTYPE Key is not a valid HyperLogLog string value.");

    /// <summary>Returns the count that a server has cached in a valid header, or null if it is stale.</summary>
    public static long? CachedCount(ReadOnlySpan<byte> header) =>
        BinaryPrimitives.ReadInt64LittleEndian(header[8..]) is >= 0 and var count ? count : null;

    /// <summary>Returns the one or two bytes of a dense string that hold a register.</summary>
    public static (int Offset, int Length) Locate(int index) =>
        (HeaderBytes + (index * RegisterBits / 8), ShiftOf(index) + RegisterBits > 8 ? 2 : 1);

    /// <summary>Raises a register in the bytes that <see cref="Locate"/> returned. Returns false if it is already as high.</summary>
    public static bool TryRaise(Span<byte> bytes, int index, byte value)
    {
        int bits = bytes[0] | (bytes[^1] << 8), shift = ShiftOf(index);
        if (((bits >> shift) & RegisterMask) >= value)
            return false;
        bits = (bits & ~(RegisterMask << shift)) | (value << shift);
        bytes[^1] = (byte)(bits >> 8);
        bytes[0] = (byte)bits;
        return true;
    }

    /// <summary>Raises each register to that of a stored HyperLogLog, and returns whether that one is dense.</summary>
    /// <exception cref="CommandException">The string is not a HyperLogLog, or is corrupt.</exception>
    public static bool MergeInto(Span<byte> registers, ReadOnlySpan<byte> stored)
    {
        bool isDense = IsDense(stored, stored.Length);
        if (isDense)
            MergeDense(registers, stored);
        else if (!TryMergeSparse(registers, stored[HeaderBytes..]))
            throw new CommandException("INVALIDOBJ Corrupted HLL object detected");
        return isDense;
    }

    /// <summary>Writes registers to an empty buffer, in the sparse encoding if that is allowed and they fit it.</summary>
    public static void Write(PooledBuffer buffer, ReadOnlySpan<byte> registers, bool allowsSparse)
    {
        Span<byte> stored = buffer.GetSpan(DenseBytes)[..DenseBytes];
        stored[..HeaderBytes].Clear();
        "HYLL"u8.CopyTo(stored);
        stored[StaleOffset] = StaleBit;
        if (allowsSparse && TryWriteSparse(stored[HeaderBytes..MaxSparseBytes], registers, out int length))
        {
            stored[4] = Sparse;
            buffer.Advance(HeaderBytes + length);
            return;
        }

        WriteDense(stored, registers);
        buffer.Advance(DenseBytes);
    }

    private static int ShiftOf(int index) => index * RegisterBits % 8;

    /// <summary>Returns the offset of the vector whose last 12 bytes hold the 16 registers from <paramref name="index"/>.</summary>
    private static int VectorOffsetOf(int index) => HeaderBytes - VectorLeadBytes + (index * RegisterBits / 8);

    /// <summary>Returns the bits of one of the four registers in each lane, where every register has a byte.</summary>
    private static Vector128<uint> MaskOf(int register) => Vector128.Create((uint)RegisterMask << (8 * register));

    private static void MergeDense(Span<byte> registers, ReadOnlySpan<byte> stored)
    {
        for (int index = 0; index < registers.Length; index += Vector128<byte>.Count)
        {
            Vector128<uint> bits = Vector128.Shuffle(
                Vector128.Create(stored[VectorOffsetOf(index)..]),
                Vector128.Create((byte)4, 5, 6, 6, 7, 8, 9, 9, 10, 11, 12, 12, 13, 14, 15, 15)).AsUInt32();
            Vector128<uint> values =
                (bits & MaskOf(0)) | ((bits << 2) & MaskOf(1)) | ((bits << 4) & MaskOf(2)) | ((bits << 6) & MaskOf(3));
            Vector128.Max(values.AsByte(), Vector128.Create<byte>(registers[index..])).CopyTo(registers[index..]);
        }
    }

    /// <summary>Writes from the end, because each vector overwrites the bytes before its registers. The header is restored last.</summary>
    private static void WriteDense(Span<byte> stored, ReadOnlySpan<byte> registers)
    {
        Vector128<byte> header = Vector128.Create<byte>(stored);
        for (int index = registers.Length - Vector128<byte>.Count; index >= 0; index -= Vector128<byte>.Count)
        {
            Vector128<uint> values = Vector128.Create(registers[index..]).AsUInt32();
            Vector128<uint> bits =
                (values & MaskOf(0)) | ((values & MaskOf(1)) >> 2) | ((values & MaskOf(2)) >> 4) | ((values & MaskOf(3)) >> 6);
            Vector128.Shuffle(bits.AsByte(), Vector128.Create((byte)0, 0, 0, 0, 0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14))
                .CopyTo(stored[VectorOffsetOf(index)..]);
        }

        header.CopyTo(stored);
    }

    private static bool TryMergeSparse(Span<byte> registers, ReadOnlySpan<byte> runs)
    {
        for (int at = 0; at < runs.Length;)
        {
            int code = runs[at++];
            if (code is >= 0x40 and < 0x80 && at == runs.Length)
                return false;
            int length = 1 + (code < 0x40 ? code : code < 0x80 ? ((code & 0x3F) << 8) | runs[at++] : code & 3);
            if (length > registers.Length)
                return false;
            for (int i = 0; code >= 0x80 && i < length; i++)
                registers[i] = Math.Max(registers[i], (byte)(1 + ((code >> 2) & 0x1F)));
            registers = registers[length..];
        }

        return registers.IsEmpty;
    }

    private static bool TryWriteSparse(Span<byte> runs, ReadOnlySpan<byte> registers, out int written)
    {
        for (written = 0; !registers.IsEmpty;)
        {
            byte value = registers[0];
            int length = registers.IndexOfAnyExcept(value) is >= 0 and var other ? other : registers.Length;
            length = value == 0 ? length : Math.Min(length, MaxValueRun);
            if (value > MaxSparseValue || written + (length > MaxShortZeroRun ? 2 : 1) > runs.Length)
                return false;
            if (length > MaxShortZeroRun)
                runs[written++] = (byte)(0x40 | ((length - 1) >> 8));
            runs[written++] = (byte)(value == 0 ? length - 1 : 0x80 | ((value - 1) << 2) | (length - 1));
            registers = registers[length..];
        }

        return true;
    }
}
