using Grid.Security;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the limits on a client's calls in flight at a silo.</summary>
public sealed class ClientLimitsTests
{
    private static readonly IdSpan Shop = IdSpan.Create("shop");
    private static readonly IdSpan Reports = IdSpan.Create("reports");

    [Fact]
    public void Each_client_has_its_own_limit()
    {
        ClientLimits limits = Make(new GridOptions { ClientRequestsMax = 10, ClientBytesMax = 1000 });
        Assert.Null(limits.Enter(Shop, new ClientWork(6, 100)));
        Assert.Contains("6 requests in flight", limits.Enter(Shop, new ClientWork(5, 100)), StringComparison.Ordinal);
        Assert.Null(limits.Enter(Shop, new ClientWork(4, 100)));
        Assert.Null(limits.Enter(Reports, new ClientWork(10, 900)));
        limits.Leave(Shop, new ClientWork(6, 100));
        Assert.Contains("100 bytes", limits.Enter(Shop, new ClientWork(1, 901)), StringComparison.Ordinal);
        Assert.Null(limits.Enter(Shop, new ClientWork(1, 900)));
        Assert.Equal((0, 1, 1), limits.Refused);
    }

    /// <summary>Otherwise the call could never be admitted.</summary>
    [Fact]
    public void A_single_call_is_never_over_the_limit()
    {
        ClientLimits limits = Make(new GridOptions { ClientRequestsMax = 10, ClientBytesMax = 1000 });
        Assert.Null(limits.Enter(Shop, new ClientWork(4096, 1 << 20)));
        Assert.NotNull(limits.Enter(Shop, new ClientWork(1, 1)));
        limits.Leave(Shop, new ClientWork(4096, 1 << 20));
        Assert.Null(limits.Enter(Shop, new ClientWork(4096, 1 << 20)));
    }

    [Fact]
    public void Nothing_is_bounded_unless_it_is_set()
    {
        ClientLimits limits = Make(new GridOptions());
        Assert.Equal((false, false), (limits.IsOn, limits.BoundsConnections));
        Assert.Null(limits.RefuseConnection(1_000_000));
        limits = Make(new GridOptions { ClientConnectionsMax = 2 });
        Assert.Null(limits.RefuseConnection(2));
        Assert.Contains("2 connections", limits.RefuseConnection(3), StringComparison.Ordinal);
    }

    private static ClientLimits Make(GridOptions options) => new(new GridSettings(Options.Create(options)), new Callers(), new AuditLog(NullLoggerFactory.Instance), TimeProvider.System);
}
