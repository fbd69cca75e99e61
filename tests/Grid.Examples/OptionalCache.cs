using System.Net;
using System.Net.Sockets;
using Grid.Caching;
using Grid.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>A web application that caches in a remote grid, and runs without it.</summary>
public sealed class OptionalCache
{
    [Fact]
    public async Task The_application_starts_and_uses_its_factory_without_a_grid()
    {
        using Socket refused = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        refused.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        WebApplicationBuilder builder = WebApplication.CreateBuilder(
            [$"--ConnectionStrings:grid={refused.LocalEndPoint}", "--urls=http://127.0.0.1:0", "--Logging:LogLevel:Default=None"]);

        #region optional-cache
        builder.AddGridClient(grid => grid.Optional = true);                // In place of AddGrid().
        builder.Services.AddGridHybridCache();
        #endregion

        await using WebApplication app = builder.Build();
        await app.StartAsync();
        HybridCache cache = app.Services.GetRequiredService<HybridCache>();
        Assert.Equal("Product 7", await cache.GetOrCreateAsync("product:7", static _ => ValueTask.FromResult("Product 7")));
        await app.StopAsync();
    }
}
