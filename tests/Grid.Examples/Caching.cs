#region caching
using Grid.Caching;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
#region caching
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Hybrid;
#endregion
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>A web application that stores sessions, cached pages and Data Protection keys in the grid.</summary>
public sealed class Caching
{
    [Fact]
    public Task Sessions_pages_and_keys_are_in_the_grid() => Program.RunAsync(PrintedProgram, static async host =>
    {
        using HttpClient http = Program.HttpOf(host);
        Assert.Equal("1", await http.GetStringAsync("/visits"));
        Assert.Equal("2", await http.GetStringAsync("/visits"));

        string prices = await http.GetStringAsync("/prices");
        Assert.Equal(prices, await http.GetStringAsync("/prices"));
        (await http.DeleteAsync("/prices")).EnsureSuccessStatusCode();
        Assert.NotEqual(prices, await http.GetStringAsync("/prices"));

        Assert.Equal("Product 7", await http.GetStringAsync("/products/7"));

        // Each instance that finds the key ring empty at startup adds a key.
        Client.IKeyspace keyRing = host.Services.GetRequiredService<Client.IGrid>().GetKeyspace("data-protection-keys");
        Assert.InRange((await keyRing.GetStatisticsAsync()).Entries, 1, 3);
    });

    private static async Task PrintedProgram(string[] args)
    {
        #region caching
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.Services.AddGridDistributedCache();                         // For sessions and any library that uses IDistributedCache.
        builder.Services.AddGridOutputCache();
        builder.Services.AddDataProtection().PersistKeysToGrid();
        builder.Services.AddSession();
        builder.Services.AddOutputCache();
        builder.Services.AddGridHybridCache();                              // Replaces AddHybridCache().
        WebApplication app = builder.Build();
        app.UseSession();
        app.UseOutputCache();

        app.MapGet("/visits", (HttpContext http) =>
        {
            int visits = 1 + (http.Session.GetInt32("visits") ?? 0);
            http.Session.SetInt32("visits", visits);
            return visits;
        });

        app.MapGet("/prices", () => $"Prices of {DateTime.UtcNow:O}").CacheOutput(page => page.Tag("prices"));
        app.MapDelete("/prices", (IOutputCacheStore pages, CancellationToken token) => pages.EvictByTagAsync("prices", token));

        app.MapGet("/products/{id}", (string id, HybridCache cache, CancellationToken token) =>
            cache.GetOrCreateAsync("product:" + id, _ => ValueTask.FromResult("Product " + id), cancellationToken: token));

        await app.RunAsync();
        #endregion
    }
}
