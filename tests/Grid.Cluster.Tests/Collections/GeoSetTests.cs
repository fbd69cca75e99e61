using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

public sealed class GeoSetTests : InProcessTest
{
    private static readonly GeoPosition Palermo = new(13.361389, 38.115556), Catania = new(15.087269, 37.502669);

    private GridGeoSet<string> Cities => Keys.GetGeoSet<string>("cities");

    [Fact]
    public async Task Members_have_positions_and_distances()
    {
        Assert.Equal((true, 1), (await Cities.AddAsync("palermo", Catania), await Cities.AddManyAsync([new("palermo", Palermo), new("catania", Catania)])));
        GeoPosition stored = (await Cities.GetPositionAsync("palermo"))!.Value;
        Assert.Equal((13.36139, 38.11556), (Math.Round(stored.Longitude, 5), Math.Round(stored.Latitude, 5)));
        AssertItems([stored, null], await Cities.GetPositionsAsync(["palermo", "rome"]));
        Assert.Equal((166274.1516, null), (await Cities.GetDistanceAsync("palermo", "catania"), await Cities.GetDistanceAsync("palermo", "rome")));
        Assert.Equal((true, 1), (await Cities.RemoveAsync("catania"), await Cities.CountAsync()));
        Assert.Equal(new GeoMember<string>("palermo", stored), await Cities.ScanAsync().SingleAsync());
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>("position", async () => await Cities.AddAsync("pole", new GeoPosition(0, 90)));
    }

    [Fact]
    public async Task A_search_returns_the_members_of_an_area_by_distance()
    {
        await Cities.AddManyAsync([new("palermo", Palermo), new("catania", Catania)]);
        GeoMatch<string> nearest = Assert.Single(await Cities.SearchAsync(GeoArea.Circle(new(15, 37), 200_000), take: 1));
        Assert.Equal(("catania", 56441, await Cities.GetPositionAsync("catania")), (nearest.Member, (int)nearest.DistanceMeters, nearest.Position));
        Assert.Equal("palermo catania", Names(await Cities.SearchAsync(GeoArea.Box(new(15, 37), 400_000, 300_000), descending: true)));
        Assert.Equal("palermo", Names(await Cities.SearchAsync(GeoArea.Polygon(new(12, 36), new(14.5, 36), new(13.5, 40)))));
        Assert.Equal("palermo catania", Names(await Cities.SearchNearAsync("palermo", 170_000)));

        static string Names(GeoMatch<string>[] matches) => string.Join(' ', matches.Select(static match => match.Member));
    }
}
