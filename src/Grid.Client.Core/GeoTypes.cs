using Grid.Client.Commands;
using Grid.Formats.Collections;

namespace Grid.Client;

/// <summary>A position on the earth.</summary>
/// <param name="Longitude">Degrees east, from -180 to 180.</param>
/// <param name="Latitude">Degrees north, from -85.05112878 to 85.05112878.</param>
public readonly record struct GeoPosition(double Longitude, double Latitude)
{
    /// <exception cref="ArgumentOutOfRangeException">A coordinate is out of range.</exception>
    internal GeoPosition Checked(string parameter) => GeoHash.IsValid(Longitude, Latitude)
        ? this
        : throw new ArgumentOutOfRangeException(parameter, this, "The longitude must be within ±180, and the latitude within ±85.05112878.");
}

/// <summary>A member of a <see cref="GridGeoSet{T}"/> with its position.</summary>
/// <param name="Member">The member.</param>
/// <param name="Position">The position.</param>
/// <typeparam name="T">The member's type.</typeparam>
public readonly record struct GeoMember<T>(T Member, GeoPosition Position);

/// <summary>A member that a search has found.</summary>
/// <param name="Member">The member.</param>
/// <param name="Position">The position.</param>
/// <param name="DistanceMeters">The distance from the center of the searched area.</param>
/// <typeparam name="T">The member's type.</typeparam>
public readonly record struct GeoMatch<T>(T Member, GeoPosition Position, double DistanceMeters);

/// <summary>An area in which to search a <see cref="GridGeoSet{T}"/>. Immutable.</summary>
public sealed class GeoArea
{
    private readonly Func<CommandBuilder, CommandBuilder> _addTo;

    private GeoArea(Func<CommandBuilder, CommandBuilder> addTo) => _addTo = addTo;

    /// <summary>Returns the area within a distance of a position.</summary>
    /// <param name="center">The position.</param>
    /// <param name="radiusMeters">The distance.</param>
    /// <exception cref="ArgumentOutOfRangeException">The position is invalid, or the distance is negative or NaN.</exception>
    public static GeoArea Circle(GeoPosition center, double radiusMeters)
    {
        (center, radiusMeters) = (center.Checked(nameof(center)), CheckLength(radiusMeters, nameof(radiusMeters)));
        return new(command => AddCenter(command, center).Add("BYRADIUS"u8).Add(radiusMeters).Add("M"u8));
    }

    /// <summary>Returns a box around a position.</summary>
    /// <param name="center">The position.</param>
    /// <param name="widthMeters">The extent from west to east.</param>
    /// <param name="heightMeters">The extent from south to north.</param>
    /// <exception cref="ArgumentOutOfRangeException">The position is invalid, or an extent is negative or NaN.</exception>
    public static GeoArea Box(GeoPosition center, double widthMeters, double heightMeters)
    {
        center = center.Checked(nameof(center));
        (widthMeters, heightMeters) = (CheckLength(widthMeters, nameof(widthMeters)), CheckLength(heightMeters, nameof(heightMeters)));
        return new(command => AddCenter(command, center).Add("BYBOX"u8).Add(widthMeters).Add(heightMeters).Add("M"u8));
    }

    /// <summary>Returns a polygon whose center is the mean of its vertices. An edge never crosses the 180th meridian.</summary>
    /// <param name="vertices">At least three vertices, in order.</param>
    /// <exception cref="ArgumentOutOfRangeException">A position is invalid, or there are too few.</exception>
    public static GeoArea Polygon(params ReadOnlySpan<GeoPosition> vertices)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(vertices.Length, 3, nameof(vertices));
        GeoPosition[] copy = Array.ConvertAll(vertices.ToArray(), static vertex => vertex.Checked(nameof(vertices)));
        return new(command => copy.Aggregate(
            command.Add("BYPOLYGON"u8).Add(copy.Length), static (command, vertex) => command.Add(vertex.Longitude).Add(vertex.Latitude)));
    }

    internal static double CheckLength(double meters, string parameter) =>
        meters >= 0 ? meters : throw new ArgumentOutOfRangeException(parameter, meters, "The length must not be negative or NaN.");

    internal CommandBuilder AddTo(CommandBuilder command) => _addTo(command);

    private static CommandBuilder AddCenter(CommandBuilder command, GeoPosition center) =>
        command.Add("FROMLONLAT"u8).Add(center.Longitude).Add(center.Latitude);
}
