using Grid.Formats.Collections;

namespace Grid.Commands.Geospatial;

/// <summary>The area of a search.</summary>
internal abstract class GeoShape(GeoPoint center)
{
    /// <summary>More squares fit an area more closely, but each costs two searches.</summary>
    private const int MaxSquares = 16;
    private const long Cells = 1L << GeoHash.AxisBits;

    /// <summary>The point from which distances are measured.</summary>
    public GeoPoint Center => center;

    /// <summary>The cost of <see cref="Contains"/>, in the steps of a call.</summary>
    public virtual int Steps => 4;

    /// <summary>A rectangle in degrees that contains the area. Its longitudes can exceed the valid range, and then wrap around.</summary>
    protected abstract (double West, double East, double South, double North) Bounds { get; }

    public abstract bool Contains(GeoPoint point);

    /// <summary>Returns disjoint ranges of scores, in ascending order, that include every position in the area.</summary>
    public List<(long Start, long End)> Cover()
    {
        // The margin of one cell absorbs rounding errors.
        (double west, double east, double south, double north) = Bounds;
        (long left, long right) = (GeoHash.CellOf(west, GeoHash.MaxLongitude) - 1, GeoHash.CellOf(east, GeoHash.MaxLongitude) + 1);
        (long bottom, long top) = (RowOf(south, margin: -1), RowOf(north, margin: 1));
        int shift = 0;
        while (((right >> shift) - (left >> shift) + 1) * ((top >> shift) - (bottom >> shift) + 1) > MaxSquares)
            shift++;
        SortedSet<long> squares = [];
        for (long column = left >> shift; column <= right >> shift; column++)
        {
            for (long row = bottom >> shift; row <= top >> shift; row++)
                squares.Add(GeoHash.Interleave((column << shift) & (Cells - 1), row << shift));
        }

        List<(long Start, long End)> ranges = [];
        foreach (long start in squares)
        {
            long end = start + (1L << (2 * shift));
            if (ranges.Count > 0 && ranges[^1].End == start)
                ranges[^1] = (ranges[^1].Start, end);
            else
                ranges.Add((start, end));
        }

        // Positions on the eastern or northern limit have scores beyond the grid.
        if (left <= 0 || right >= Cells - 1 || top == Cells - 1)
            ranges.Add((Cells * Cells, 4 * Cells * Cells));
        return ranges;
    }

    /// <summary>Returns the angle in degrees for a sine, or all longitudes if there is none.</summary>
    protected static double ArcSine(double sine) => sine < 1 ? Math.Asin(sine) / GeoPoint.RadiansPerDegree : GeoHash.MaxLongitude;

    /// <summary>Returns the angle in radians that a distance spans, up to half of the circumference.</summary>
    protected static double AngleOf(double meters) => Math.Min(meters / GeoPoint.EarthRadiusMeters, Math.PI);

    protected (double, double, double, double) Around(double longitudes, double latitudes) =>
        (center.Longitude - longitudes, center.Longitude + longitudes, center.Latitude - latitudes, center.Latitude + latitudes);

    private static long RowOf(double latitude, int margin) => Math.Clamp(GeoHash.CellOf(latitude, GeoHash.MaxLatitude) + margin, 0, Cells - 1);
}

/// <summary>The points within a distance of the center.</summary>
internal sealed class GeoCircle(GeoPoint center, double radiusMeters) : GeoShape(center)
{
    protected override (double West, double East, double South, double North) Bounds
    {
        get
        {
            double angle = AngleOf(radiusMeters);
            double sine = Math.Sin(Math.Min(angle, Math.PI / 2)) / Math.Cos(Center.Latitude * GeoPoint.RadiansPerDegree);
            return Around(ArcSine(sine), angle / GeoPoint.RadiansPerDegree);
        }
    }

    public override bool Contains(GeoPoint point) => Center.MetersTo(point) <= radiusMeters;
}

/// <summary>A box around the center. Its width is measured at the latitude of each point.</summary>
internal sealed class GeoBox(GeoPoint center, double widthMeters, double heightMeters) : GeoShape(center)
{
    protected override (double West, double East, double South, double North) Bounds
    {
        get
        {
            double latitudes = AngleOf(heightMeters / 2) / GeoPoint.RadiansPerDegree;
            double outermost = Math.Min(Math.Abs(Center.Latitude) + latitudes, GeoHash.MaxLatitude) * GeoPoint.RadiansPerDegree;
            return Around(2 * ArcSine(Math.Sin(AngleOf(widthMeters / 2) / 2) / Math.Cos(outermost)), latitudes);
        }
    }

    public override bool Contains(GeoPoint point)
    {
        GeoPoint onAxis = new(Center.Longitude, point.Latitude);
        return Center.MetersTo(onAxis) <= heightMeters / 2 && point.MetersTo(onAxis) <= widthMeters / 2;
    }
}

/// <summary>A polygon whose edges are straight in longitude and latitude. Its center is the mean direction of its vertices.</summary>
internal sealed class GeoPolygon(GeoPoint[] vertices) : GeoShape(CenterOf(vertices))
{
    public override int Steps => base.Steps + (vertices.Length / 4);

    protected override (double West, double East, double South, double North) Bounds => (
        vertices.Min(static vertex => vertex.Longitude), vertices.Max(static vertex => vertex.Longitude),
        vertices.Min(static vertex => vertex.Latitude), vertices.Max(static vertex => vertex.Latitude));

    /// <summary>A point is inside if a ray from it to the east crosses an odd number of edges.</summary>
    public override bool Contains(GeoPoint point)
    {
        (bool isInside, GeoPoint from) = (false, vertices[^1]);
        foreach (GeoPoint to in vertices)
        {
            if (from.Latitude > point.Latitude != to.Latitude > point.Latitude)
            {
                double fraction = (point.Latitude - to.Latitude) / (from.Latitude - to.Latitude);
                isInside ^= point.Longitude < to.Longitude + (fraction * (from.Longitude - to.Longitude));
            }

            from = to;
        }

        return isInside;
    }

    private static GeoPoint CenterOf(GeoPoint[] vertices)
    {
        (double x, double y, double z) = (0, 0, 0);
        foreach (GeoPoint vertex in vertices)
        {
            (double longitude, double latitude) = (vertex.Longitude * GeoPoint.RadiansPerDegree, vertex.Latitude * GeoPoint.RadiansPerDegree);
            x += Math.Cos(latitude) * Math.Cos(longitude);
            y += Math.Cos(latitude) * Math.Sin(longitude);
            z += Math.Sin(latitude);
        }

        return new GeoPoint(Math.Atan2(y, x) / GeoPoint.RadiansPerDegree, Math.Atan2(z, double.Hypot(x, y)) / GeoPoint.RadiansPerDegree);
    }
}
