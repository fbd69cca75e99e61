using Grid.Security;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the limits on a client's calls in flight at a silo.</summary>
public sealed class ClientLimitsTests
{
    private static readonly ClientAccount Shop = new(IdSpan.Create("shop"));
    private static readonly ClientAccount Reports = new(IdSpan.Create("reports"));

    [Fact]
    public void Each_client_has_its_own_limit()
    {
        ClientLimits limits = Make(new GridOptions { ClientRequestsMax = 2, ClientBytesMax = 1000 });
        Assert.Null(limits.Enter(Shop, 100, out IDisposable? first));
        Assert.Null(limits.Enter(Shop, 100, out _));
        Assert.Contains("2 requests in flight", limits.Enter(Shop, 100, out _), StringComparison.Ordinal);
        Assert.Null(limits.Enter(Reports, 900, out _));
        first!.Dispose();
        Assert.Contains("100 bytes", limits.Enter(Shop, 901, out _), StringComparison.Ordinal);
        Assert.Null(limits.Enter(Shop, 900, out _));
        Assert.Equal((0, 1, 1), limits.Refused);
    }

    /// <summary>Otherwise the call could never be admitted.</summary>
    [Fact]
    public void A_single_call_is_never_over_the_limit()
    {
        ClientLimits limits = Make(new GridOptions { ClientRequestsMax = 10, ClientBytesMax = 1000 });
        Assert.Null(limits.Enter(Shop, 1 << 20, out IDisposable? large));
        Assert.NotNull(limits.Enter(Shop, 1, out _));
        large!.Dispose();
        Assert.Null(limits.Enter(Shop, 1 << 20, out _));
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

    private static ClientLimits Make(GridOptions options) =>
        new(new GridSettings(Options.Create(options)), new Callers(), new AuditLog(NullLoggerFactory.Instance));
}
