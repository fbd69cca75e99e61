using System.Net;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests that silos never share a port, on which each would get some of the clients.</summary>
public sealed class ExclusivePortTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_listeners_of_a_silo_refuse_a_port_in_use(bool keepsOrleansTransport)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        using IHost silo = EmbeddedHost.Build(builder =>
        {
            builder.AddGrid();
            builder.Services.Configure<GridTransportOptions>(transport => transport.KeepOrleansTransport = keepsOrleansTransport);
        });
        IConnectionListenerFactory[] factories = [.. silo.Services.GetKeyedServices<IConnectionListenerFactory>(KeyedService.AnyKey)];
        Assert.Equal(2, factories.Length);
        foreach (IConnectionListenerFactory factory in factories)
        {
            IPEndPoint port = new(IPAddress.Loopback, Ports.Free(1)[0]);
            await using IConnectionListener first = await factory.BindAsync(port, token);
            await Assert.ThrowsAsync<AddressInUseException>(() => factory.BindAsync(port, token).AsTask());
        }
    }
}
