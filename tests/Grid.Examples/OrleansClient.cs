using System.Net;
using Grid.Client;
using Grid.Client.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Examples;

/// <summary>An application that has its own Orleans client.</summary>
public sealed class OrleansClient(ExampleGrid running) : IClassFixture<ExampleGrid>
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

    [Fact]
    public async Task An_Orleans_client_calls_the_keyspace_grain_and_a_grain_of_the_application()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        IPEndPoint[] gateways = [IPEndPoint.Parse(running.ConnectionString)];
        builder.Services.Configure<GridClientOptions>(Program.UseLongTimeout);

        #region secure-orleans-client
        builder.UseOrleansClient(orleans => orleans
            .UseStaticClustering(gateways)
            .Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = "grid")
            .AddGridClient());                                                  // Reads the Security section.
        #endregion

        using IHost host = builder.Build();
        await host.StartAsync();
        IClusterClient client = host.Services.GetRequiredService<IClusterClient>();

        #region keyspace-grain
        IKeyspaceGrain greetings = client.GetGrain<IKeyspaceGrain>("greetings");

        await greetings.SetAsync(new SetRequest { Key = [.. "hello"u8], Value = [.. "world"u8], TimeToLive = TimeSpan.FromHours(1) });
        KeyspaceEntry entry = await greetings.GetAsync(new GetRequest { Key = [.. "hello"u8] });
        #endregion

        Assert.Equal("world"u8, entry.Value.Span);
        Assert.Equal(1, await client.GetGrain<IPageGrain>("home").VisitAsync());
        await host.StopAsync();
    }
}

#region grid-in-grain
public interface IPageGrain : IGrainWithStringKey
{
    Task<long> VisitAsync();
}

public class PageGrain(IClusterClient cluster) : Grain, IPageGrain
{
    public async Task<long> VisitAsync() =>
        await cluster.GetGrid().GetKeyspace<string, long>("page-visits").IncrementAsync(this.GetPrimaryKeyString());
}
#endregion
