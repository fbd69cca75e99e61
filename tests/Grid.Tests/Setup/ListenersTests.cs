using System.Net;
using System.Net.Sockets;
using Grid.Server.Web;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Checks that the HTTP port is also reachable through port forwarding.</summary>
public sealed class ListenersTests
{
    [Theory]
    [InlineData("10.0.0.7", "127.0.0.1:8080")]
    [InlineData("fd00::7", "127.0.0.1:8080")]
    [InlineData("127.0.0.1", null)]
    [InlineData("::1", null)]
    [InlineData("0.0.0.0", null)]
    [InlineData("::", null)]
    public void A_silo_also_listens_on_the_loopback_address(string address, string? expected) =>
        Assert.Equal(expected, Listeners.Forwarded(new IPEndPoint(IPAddress.Parse(address), 8080))?.ToString());

    [Fact]
    public async Task A_taken_loopback_port_is_tolerated_but_a_taken_endpoint_is_not()
    {
        using TcpListener other = new(IPAddress.Loopback, 0);
        other.Start();
        IPEndPoint taken = (IPEndPoint)other.LocalEndpoint;
        List<int> counts = [];
        WebApplication Build(IReadOnlyList<IPEndPoint> endpoints)
        {
            counts.Add(endpoints.Count);
            WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
            builder.Services.AddRoutingCore();
            builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
            {
                foreach (IPEndPoint endpoint in endpoints)
                    kestrel.Listen(endpoint);
            });
            return builder.Build();
        }

        await using (WebApplication web = await Listeners.StartAsync(Build, new IPEndPoint(IPAddress.Loopback, 0), taken, TestContext.Current.CancellationToken))
            Assert.Single(web.Urls);
        Assert.Equal([2, 1], counts);
        await Assert.ThrowsAsync<IOException>(() => Listeners.StartAsync(Build, taken, null, TestContext.Current.CancellationToken));
    }
}
