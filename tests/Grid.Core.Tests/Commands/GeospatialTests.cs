using Grid.Commands;
using Grid.Commands.Geospatial;
using Grid.Formats.Collections;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Checks what the comparison with Redis 7.0 cannot: polygons, the edges of the map, and permissions.</summary>
public sealed class GeospatialTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public GeospatialTests() => Run("GEOADD g 13.361389 38.115556 palermo 15.087269 37.502669 catania 180 85.05112878 corner");

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("GEOSEARCH g BYPOLYGON 3 12 36 17 36 14 40 WITHDIST ASC", "[[catania 68186.4700] [palermo 120941.1765]]")]
    [InlineData("GEOSEARCH g BYPOLYGON 4 12 36 17 36 17 40 15 37", "[]")]
    [InlineData("GEOSEARCH g BYPOLYGON 4 12 36 17 36 1 1", "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")]
    [InlineData("GEOSEARCH g FROMLONLAT -180 85 BYRADIUS 10 km", "[corner]")]
    [InlineData("GEOSEARCH g FROMLONLAT 0 0 BYBOX inf inf km COUNT 2 ANY DESC", "[palermo catania]")]
    [InlineData("GEOSEARCH g FROMMEMBER rome BYRADIUS 1 km", "ERR member rome does not exist")]
    [InlineData("GEOPOS g palermo rome", "[[13.36138933897018433 38.11555639549629859] nil]")]
    public void A_command_replies(string command, string expected) => Assert.Equal(expected, Run(command));

    [Fact]
    public void The_searched_scores_include_every_position_in_an_area()
    {
        Random random = new(1);
        int inside = 0;
        for (int i = 0; i < 3000; i++)
        {
            GeoPoint center = Near(new GeoPoint(0, 0), degrees: 180);
            double degrees = Math.Pow(10, (random.NextDouble() * 8) - 5.5), meters = degrees * 111_000;
            GeoShape shape = i % 2 == 0 ? new GeoCircle(center, meters) : new GeoBox(center, 2 * meters, meters * random.NextDouble());
            List<(long Start, long End)> ranges = shape.Cover();
            for (int j = 0; j < 30; j++)
            {
                GeoPoint point = Near(center, degrees * (j % 3 == 0 ? 12 : 1.2));
                long score = GeoHash.Encode(point.Longitude, point.Latitude);
                if (shape.Contains(GeoPoint.FromScore(score)) && ++inside > 0)
                    Assert.Single(ranges, range => score >= range.Start && score < range.End);
            }
        }

        Assert.InRange(inside, 10_000, 80_000);

        GeoPoint Near(GeoPoint center, double degrees) => new(
            Math.IEEERemainder(center.Longitude + (((2 * random.NextDouble()) - 1) * degrees), 360),
            Math.Clamp(center.Latitude + (((2 * random.NextDouble()) - 1) * degrees * 0.6), -GeoHash.MaxLatitude, GeoHash.MaxLatitude));
    }

    [Fact]
    public void Storing_the_matches_needs_the_write_permission()
    {
        (_rig.Principal, _rig.Host) = (1, new CommandHost { Permissions = static (_, _) => KeyAccess.Read });
        Assert.Equal("[catania]", Run("GEORADIUS g 15 37 100 km"));
        Assert.StartsWith("NOPERM", Run("GEORADIUS g 15 37 100 km STORE found"), StringComparison.Ordinal);
    }

    private string Run(string command) => Reply.Parse(_rig.Run(command.Split(' '))).ToPlainText();
}
