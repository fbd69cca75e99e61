using System.Net;
using Grid.Caching;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Harness.Chaos;
using Grid.OrleansProviders;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using StackExchange.Redis;

namespace Grid.Benchmarks.Pages;

/// <summary>One instance of the web application of <see cref="PageCommand"/>. It embeds Grid unless the setting Valkey is set.</summary>
internal static class PageApplication
{
    public const string CommandName = "page-application";

    /// <summary>The line of output that shows that the instance accepts requests.</summary>
    public const string Started = "The application has started.";

    private const int EntriesPerPage = 10;
    private const int PagesPerWrite = 5;
    private const int ValueBytes = 1000;

    /// <summary>Hexadecimal digits, of which there are too many for a compressor to find one value in another.</summary>
    private static readonly byte[][] Values = [.. Random.Shared.GetItems("0123456789abcdef"u8, 4096 * ValueBytes).Chunk(ValueBytes)];

    public static async Task RunAsync(string[] settings)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(settings);
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddHealthChecks();
        if (builder.Configuration["Valkey"] is { } valkey)
            UseValkey(builder, ConfigurationOptions.Parse(valkey));
        else if (builder.Configuration.GetValue<bool>("Client"))
            builder.AddGridClient().Services.AddGridDistributedCache();
        else
            UseGrid(builder);

        await using WebApplication app = builder.Build();
        app.UseExceptionHandler(new ExceptionHandlerOptions { ExceptionHandler = WriteErrorAsync });
        app.MapHealthChecks("/health");
        app.MapGet("/settled/{silos:int}", IsSettledAsync);
        app.MapGet("/fill/{id:int}", FillAsync);
        app.MapGet("/empty/{id:int}", static (int id) => Results.Ok());
        app.MapGet("/page/{id:int}", ReadPageAsync);
        app.MapGet("/write/{id:int}", static (int id, IDistributedCache cache) => WriteAsync(cache, id, Random.Shared.Next(EntriesPerPage)));
        app.MapGet("/grain/{id:int}", static (int id, [FromServices] IGrainFactory grains) => grains.GetGrain<IVisitsGrain>(id).AddAsync());
        app.MapGet(
            "/placed-grain/{id:int}",
            static (int id, [FromServices] IGrainFactory grains) => grains.GetGrain<IPlacedVisitsGrain>(id).AddAsync());
        await app.StartAsync();
        Console.WriteLine(Started);
        await app.WaitForShutdownAsync();
    }

    private static void UseGrid(WebApplicationBuilder builder)
    {
        builder.AddGrid();
        builder.Services.AddHealthChecks().AddGrid();
        builder.Services.AddGridDistributedCache();
        builder.UseOrleans(static silo => silo.AddGridGrainStorageAsDefault());
    }

    private static void UseValkey(WebApplicationBuilder builder, ConfigurationOptions valkey)
    {
        IConfiguration own = builder.Configuration.GetSection("Silo");
        builder.Services.AddStackExchangeRedisCache(cache => cache.ConfigurationOptions = valkey);
        builder.UseOrleans(silo => silo
            .ConfigureEndpoints(IPAddress.Parse(own["Address"]!), own.GetValue<int>("SiloPort"), own.GetValue<int>("GatewayPort"))
            .UseRedisClustering(clustering => clustering.ConfigurationOptions = valkey)
            .AddRedisGrainStorageAsDefault(storage => storage.ConfigurationOptions = valkey));
    }

    private static Task WriteErrorAsync(HttpContext context) =>
        context.Response.WriteAsync($"{context.Features.Get<IExceptionHandlerFeature>()?.Error}");

    /// <summary>Returns whether Grid has all its copies and moves no primary, which would leave placed grains behind.</summary>
    private static async Task<bool> IsSettledAsync(int silos, [FromServices] IGrainFactory grains)
    {
        ClusterStatus status = await grains.GetGrain<IGridOperatorGrain>(0).GetStatusAsync();
        return ClusterObserver.FindMissing(status, silos, static _ => false) is null && status.Rebalance is not { Left: > 0 };
    }

    private static Task FillAsync(int id, IDistributedCache cache) =>
        Task.WhenAll(Enumerable.Range(0, EntriesPerPage).Select(entry => WriteAsync(cache, id, entry)));

    private static async Task<IResult> ReadPageAsync(int id, IDistributedCache cache)
    {
        for (int entry = 0; entry < EntriesPerPage; entry++)
        {
            if (await cache.GetAsync(KeyOf(id, entry)) is null)
                return Results.NotFound();
        }

        if (Random.Shared.Next(PagesPerWrite) == 0)
            await WriteAsync(cache, id, Random.Shared.Next(EntriesPerPage));
        return Results.Ok();
    }

    private static Task WriteAsync(IDistributedCache cache, int page, int entry) =>
        cache.SetAsync(KeyOf(page, entry), Values[Random.Shared.Next(Values.Length)]);

    private static string KeyOf(int page, int entry) => $"page:{page}:{entry}";
}
