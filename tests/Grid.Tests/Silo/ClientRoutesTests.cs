using Grid.Client.Contracts;
using Grid.Silo.Requests;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests when a silo asks its clients to refresh their routes.</summary>
public sealed class ClientRoutesTests
{
    private readonly ClientRoutes _routes;
    private FrontInfo _current = Initial();
    private int _notifications;

    public ClientRoutesTests() => _routes = new ClientRoutes(() => _current, () => _notifications++);

    [Fact]
    public void Equal_information_is_not_reported()
    {
        _routes.Refresh();
        _current = Initial();
        Assert.Same(_current, _routes.Refresh());
        Assert.Equal(0, _notifications);
    }

    [Theory]
    [InlineData(nameof(FrontInfo.Silos))]
    [InlineData(nameof(FrontInfo.SiloOfShard))]
    [InlineData(nameof(FrontInfo.BundleAddress))]
    public void A_change_and_its_reversal_are_each_reported_once(string property)
    {
        _routes.Refresh();
        _current = property switch
        {
            nameof(FrontInfo.Silos) => _current with { Silos = ["a", "c"] },
            nameof(FrontInfo.SiloOfShard) => _current with { SiloOfShard = [0, 0] },
            _ => _current with { BundleAddress = null },
        };
        _routes.Refresh();
        _routes.Refresh();
        Assert.Equal(1, _notifications);

        _current = Initial();
        _routes.Refresh();
        Assert.Equal(2, _notifications);
    }

    private static FrontInfo Initial() => new("a", ["a", "b"], [0, 1]) { BundleAddress = "127.0.0.1:30000" };
}
