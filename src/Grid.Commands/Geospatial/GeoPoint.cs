using System.Globalization;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Geospatial;

/// <summary>A position in degrees, on a sphere with the radius that Redis uses.</summary>
internal readonly record struct GeoPoint(double Longitude, double Latitude)
{
    public const double EarthRadiusMeters = 6372797.560856;
    public const double RadiansPerDegree = Math.PI / 180;

    /// <summary>Parses a longitude and the latitude after it.</summary>
    /// <exception cref="CommandException">The position is invalid.</exception>
    public static GeoPoint Parse(CommandArguments arguments, int index)
    {
        (double longitude, double latitude) = (arguments.Float(index), arguments.Float(index + 1));
        return GeoHash.IsValid(longitude, latitude)
            ? new GeoPoint(longitude, latitude)
            : throw new CommandException(
                string.Create(CultureInfo.InvariantCulture, $"ERR invalid longitude,latitude pair {longitude:F6},{latitude:F6}"));
    }

    public static GeoPoint FromScore(double score)
    {
        (double longitude, double latitude) = GeoHash.Decode(score);
        return new GeoPoint(longitude, latitude);
    }

    /// <summary>Returns the great-circle distance, by the haversine formula.</summary>
    public double MetersTo(GeoPoint other)
    {
        (double from, double to) = (Latitude * RadiansPerDegree, other.Latitude * RadiansPerDegree);
        double east = Math.Sin(((other.Longitude * RadiansPerDegree) - (Longitude * RadiansPerDegree)) / 2);
        if (east == 0)
            return EarthRadiusMeters * Math.Abs(to - from);
        double north = Math.Sin((to - from) / 2);
        return 2 * EarthRadiusMeters * Math.Asin(Math.Sqrt(Math.Min(1, (north * north) + (Math.Cos(from) * Math.Cos(to) * east * east))));
    }

    /// <summary>Writes both coordinates with up to 17 decimal places and no exponent.</summary>
    public void Write(RespWriter reply)
    {
        reply.Array(2);
        Span<byte> buffer = stackalloc byte[NumberText.MaxLength];
        foreach (double coordinate in (ReadOnlySpan<double>)[Longitude, Latitude])
        {
            coordinate.TryFormat(buffer, out int length, "F17", CultureInfo.InvariantCulture);
            reply.Double(((ReadOnlySpan<byte>)buffer[..length]).TrimEnd((byte)'0').TrimEnd((byte)'.'));
        }
    }
}
