using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Regions;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Runtime.Messaging;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests how a link explains that it cannot connect to another Grid.</summary>
public sealed class RegionConnectionTests
{
    private static readonly byte[] TlsAlert = [0x15, 3, 3, 0, 2, 2, 70];

    [Fact]
    public async Task A_source_that_requires_tls_gets_the_advice_for_links()
    {
        using TcpListener source = new(IPAddress.Loopback, 0);
        source.Start();
        _ = RejectAsync(source);
        ClusterSecurity security = new(Options.Create(new GridSecurityOptions()), NullLogger<ClusterSecurity>.Instance);
        await using RegionConnection connection = new(RegionUrl.Parse($"grid://{source.LocalEndpoint}"), security, TimeProvider.System);
        GridException refusal = await Assert.ThrowsAsync<GridException>(
            () => connection.OpenAsync(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken));
        Assert.Matches("only encrypted connections.*'grid follow'", refusal.Message);
    }

    [Fact]
    public void A_failure_has_a_cause_only_if_orleans_wraps_one()
    {
        Assert.True(ClusterQuery.LacksCause(new ConnectionFailedException("no gateway", new ConnectionFailedException("in any words"))));
        Assert.False(ClusterQuery.LacksCause(new ConnectionFailedException("no gateway", new SocketException())));
    }

    /// <summary>Ends with an exception when the listener stops. It waits for the client to close, because a reset could discard the alert.</summary>
    private static async Task RejectAsync(TcpListener source)
    {
        while (true)
        {
            using TcpClient client = await source.AcceptTcpClientAsync();
            await Record.ExceptionAsync(async () =>
            {
                NetworkStream stream = client.GetStream();
                await stream.WriteAsync(TlsAlert);
                client.Client.Shutdown(SocketShutdown.Send);
                await stream.CopyToAsync(Stream.Null);
            });
        }
    }
}
