#region separate-silo
using Grid.Caching;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>Hosting a silo in a service container of its own.</summary>
public sealed class SeparateSilo
{
    [Fact]
    public Task The_application_caches_in_its_separate_silo() => Program.RunAsync(PrintedProgram, static async host =>
    {
        IDistributedCache cache = host.Services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("a", "tea");
        Assert.Equal("tea", await cache.GetStringAsync("a"));
    });

    private static async Task PrintedProgram(string[] args)
    {
        #region separate-silo
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddSeparateGridSilo();
        builder.Services.AddGridDistributedCache();
        WebApplication app = builder.Build();
        await app.RunAsync();
        #endregion
    }
}
