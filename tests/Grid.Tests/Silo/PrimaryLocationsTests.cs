using Grid.Node.Requests;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the routes from silo a, which reaches c but loses contact with b.</summary>
public sealed class PrimaryLocationsTests
{
    private readonly PrimaryLocations _locations = new();

    public PrimaryLocationsTests()
    {
        _locations.OnAnswer("b", [0, 1]);
        _locations.OnAnswer("c", [2]);
    }

    [Fact]
    public void A_silo_that_only_a_third_one_reaches_is_routed_through_it_until_it_answers_again()
    {
        Assert.False(_locations.OnMiss("b"));
        Assert.Equal("--c via --c", Map());
        Assert.True(_locations.OnMiss("b"));
        Assert.Equal(["c"], _locations.Responsive);
        _locations.OnDetour("b", "c", [0, 1]);
        Assert.Equal("bbc via ccc", Map());
        Assert.True(_locations.OnMiss("b"));
        Assert.Equal("bbc via ccc", Map());

        _locations.OnAnswer("b", [0, 1]);
        _locations.OnDetour("b", "c", [0, 1]);
        Assert.Equal("bbc via bbc", Map());
    }

    [Fact]
    public void A_detour_is_not_passed_on_and_ends_when_no_silo_confirms_it()
    {
        Assert.Equal([0, 1], _locations.ReportedBy("b"));
        Detour([0, 1]);
        Assert.Empty(_locations.ReportedBy("b"));
        _locations.OnDetour("b", null, []);
        Assert.Equal("--c via --c", Map());
    }

    [Fact]
    public void A_detour_yields_to_a_direct_report_and_needs_an_active_relay()
    {
        Detour([0, 2]);
        Assert.Equal("b-c via c-c", Map());
        Assert.Equal("--- via ---", Map(["a", "b"]));
    }

    private void Detour(int[] primaries)
    {
        _locations.OnMiss("b");
        _locations.OnMiss("b");
        _locations.OnDetour("b", "c", primaries);
    }

    private string Map(string[]? active = null)
    {
        (string?[] silos, string?[] nextHops) = _locations.Map(active ?? ["a", "b", "c"], 3);
        return $"{string.Concat(silos.Select(static silo => silo ?? "-"))} via {string.Concat(nextHops.Select(static silo => silo ?? "-"))}";
    }
}
