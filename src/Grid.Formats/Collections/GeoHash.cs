namespace Grid.Formats.Collections;

/// <summary>
/// The score that stands for a position in a sorted set, as in Redis: the interleaved bits of its column and row in a grid of 2²⁶ by 2²⁶
/// cells. The cells of any aligned square therefore have consecutive scores.
/// </summary>
internal static class GeoHash
{
    public const int AxisBits = 26;
    public const double MaxLongitude = 180;

    /// <summary>The limit of the Web Mercator projection.</summary>
    public const double MaxLatitude = 85.05112878;

    /// <summary>The length of the text form.</summary>
    public const int TextLength = 11;

    private const double Cells = 1 << AxisBits;

    public static bool IsValid(double longitude, double latitude) => Math.Abs(longitude) <= MaxLongitude && Math.Abs(latitude) <= MaxLatitude;

    /// <summary>Returns the score of a valid position. One on the eastern or northern limit is just outside the grid.</summary>
    public static long Encode(double longitude, double latitude) => Interleave(CellOf(longitude, MaxLongitude), CellOf(latitude, MaxLatitude));

    /// <summary>Returns the center of a score's cell.</summary>
    public static (double Longitude, double Latitude) Decode(double score) =>
        (CenterOf(Compact((ulong)score >> 1), MaxLongitude), CenterOf(Compact((ulong)score), MaxLatitude));

    /// <summary>Returns the column or row of a coordinate on the axis from -<paramref name="limit"/> to <paramref name="limit"/>.</summary>
    public static long CellOf(double coordinate, double limit) => (long)Math.Floor((coordinate + limit) / (2 * limit) * Cells);

    public static long Interleave(long column, long row) => (long)((Spread((ulong)column) << 1) | Spread((ulong)row));

    /// <summary>Writes the standard geohash of a score, whose latitudes reach the poles. The last character is always 0.</summary>
    public static ReadOnlySpan<byte> Format(double score, Span<byte> destination)
    {
        (double longitude, double latitude) = Decode(score);
        long bits = Interleave(CellOf(longitude, MaxLongitude), CellOf(latitude, 90));
        for (int i = 0; i < TextLength - 1; i++)
            destination[i] = "0123456789bcdefghjkmnpqrstuvwxyz"u8[(int)(bits >> ((2 * AxisBits) - (5 * (i + 1)))) & 31];
        destination[TextLength - 1] = (byte)'0';
        return destination[..TextLength];
    }

    private static double CenterOf(ulong cell, double limit)
    {
        double low = (cell / Cells * (2 * limit)) - limit, high = ((cell + 1) / Cells * (2 * limit)) - limit;
        return Math.Min((low + high) / 2, limit);
    }

    /// <summary>Moves each of the low 32 bits to twice its position.</summary>
    private static ulong Spread(ulong bits)
    {
        bits = (bits | (bits << 16)) & 0x0000FFFF0000FFFF;
        bits = (bits | (bits << 8)) & 0x00FF00FF00FF00FF;
        bits = (bits | (bits << 4)) & 0x0F0F0F0F0F0F0F0F;
        bits = (bits | (bits << 2)) & 0x3333333333333333;
        return (bits | (bits << 1)) & 0x5555555555555555;
    }

    /// <summary>The inverse of <see cref="Spread"/>, which ignores the odd bits.</summary>
    private static ulong Compact(ulong bits)
    {
        bits &= 0x5555555555555555;
        bits = (bits | (bits >> 1)) & 0x3333333333333333;
        bits = (bits | (bits >> 2)) & 0x0F0F0F0F0F0F0F0F;
        bits = (bits | (bits >> 4)) & 0x00FF00FF00FF00FF;
        bits = (bits | (bits >> 8)) & 0x0000FFFF0000FFFF;
        return (bits | (bits >> 16)) & 0xFFFFFFFF;
    }
}
