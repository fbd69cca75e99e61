using System.Runtime.CompilerServices;

namespace Grid.Storage.Pages;

/// <summary>
/// The slot sizes: 8-byte steps up to 128 bytes, eight steps per doubling up to 1 KiB, and then even fractions of a 64 KiB page, so that
/// large slots waste little space at the end of a page.
/// </summary>
internal static class SizeClasses
{
    /// <summary>The largest slot: a quarter of the largest page.</summary>
    public const int SlotBytesMax = 16 * 1024;

    /// <summary>Up to this size, the next larger slot is always close.</summary>
    private const int DenseBytesMax = SlotBytesMax / 2;

    private static readonly ushort[] UnitsOfClass = MakeClasses();
    private static readonly byte[] ClassOfUnits = MakeLookup();

    public static int Count => UnitsOfClass.Length;

    /// <summary>Returns whether there is a slot for <paramref name="bytes"/> that is not much larger: above 8 KiB, by an eighth at most.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool HasSlotFor(int bytes) =>
        bytes <= DenseBytesMax || (bytes <= SlotBytesMax && 8 * Units(For(bytes)) <= bytes + (bytes / 8));

    /// <summary>Returns the smallest class whose slots hold <paramref name="bytes"/>, which is at most <see cref="SlotBytesMax"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int For(int bytes) => ClassOfUnits[(bytes + 7) >> 3];

    /// <summary>Returns the size of a slot of the class in units of 8 bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Units(int sizeClass) => UnitsOfClass[sizeClass];

    private static ushort[] MakeClasses()
    {
        var bytes = new List<int>();
        for (int size = 16; size <= 128; size += 8)
            bytes.Add(size);
        for (int octave = 128; octave < 1024; octave *= 2)
        {
            for (int step = 1; step <= 8; step++)
                bytes.Add(octave + (step * octave / 8));
        }

        // With its header and key, a value whose size is a power of two is just too large for 1/64, 1/32 or 1/16 of a page.
        ReadOnlySpan<int> parts = [60, 56, 50, 45, 40, 36, 32, 30, 28, 25, 22, 20, 18, 16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4];
        foreach (int part in parts)
            bytes.Add(65536 / part & ~7);
        return [.. bytes.Select(size => (ushort)(size / 8))];
    }

    private static byte[] MakeLookup()
    {
        byte[] lookup = new byte[(SlotBytesMax / 8) + 1];
        int sizeClass = 0;
        for (int units = 0; units < lookup.Length; units++)
        {
            if (units > UnitsOfClass[sizeClass])
                sizeClass++;
            lookup[units] = (byte)sizeClass;
        }

        return lookup;
    }
}
