using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>A web application that hosts a silo, and starts although that finds no cluster.</summary>
public sealed class OptionalSilo
{
    [Fact]
    public async Task The_application_starts_and_its_calls_fail_fast()
    {
        using Socket refused = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        refused.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        WebApplicationBuilder builder = WebApplication.CreateBuilder(
        [
            $"--ConnectionStrings:grid={refused.LocalEndPoint}", "--Silo:SiloPort=0", "--Silo:GatewayPort=0", "--urls=http://127.0.0.1:0",
            "--Logging:LogLevel:Default=None",
        ]);

        #region optional-silo
        builder.AddGrid().AddGridClient(client => client.Optional = true);
        #endregion

        await using WebApplication app = builder.Build();
        await app.StartAsync();
        IKeyspace<string, int> visits = app.Services.GetRequiredService<IGrid>().GetKeyspace<string, int>("visits");
        await Assert.ThrowsAsync<GridUnavailableException>(() => visits.GetAsync("home").AsTask());
        await app.StopAsync();
    }
}
