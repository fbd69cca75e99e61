using System.Net;
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Examples;

/// <summary>An application that has its own Orleans client.</summary>
public sealed class OrleansClient(RunningGrid running)
{
    [Fact]
    public async Task A_plain_Orleans_client_uses_collections_and_procedures()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleansClient(orleans => orleans
            .UseStaticClustering(IPEndPoint.Parse(running.ConnectionString))
            .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid")
            .Configure<GridClientOptions>(Program.UseLongTimeout));

        #region keep-orleans-transport
        builder.Services.Configure<GridTransportOptions>(transport => transport.KeepOrleansTransport = true);
        #endregion

        using IHost host = builder.Build();
        await host.StartAsync();

        #region plain-orleans-client
        IClusterClient client = host.Services.GetRequiredService<IClusterClient>();
        IKeyspace bank = client.GetGrid().GetKeyspace("bank");

        await bank.GetList<string>("{bank}:requests").PushAsync("10 from Ada to Bob");
        bool paid = await bank.CallAsync<Payment, bool>("transfer", "{bank}:ada", new("{bank}:ada", "{bank}:bob", 10));
        #endregion

        Assert.Equal((false, 1), (paid, await running.Grid.GetKeyspace("bank").GetList<string>("{bank}:requests").CountAsync()));
        await host.StopAsync();
    }
}
