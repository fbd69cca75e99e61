using Grid.Caching;
using Grid.Client;
using Grid.OrleansProviders;
using Grid.Silo;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Hybrid;

// A shop on several servers without external stores. Sessions, pages, prices and baskets are in the servers' own memory.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.AddGrid();
builder.UseOrleans(silo => silo.AddGridGrainStorageAsDefault());
builder.Services.Configure<GridClientOptions>(grid => grid.Timeout = TimeSpan.FromMinutes(1));     // A session that times out while loading is treated as new.
builder.Services.AddGridDistributedCache();
builder.Services.AddGridOutputCache();
builder.Services.AddGridHybridCache();
builder.Services.AddDataProtection().PersistKeysToGrid().SetApplicationName("shop");     // The default is the folder, which differs between servers.
builder.Services.AddSession();
builder.Services.AddOutputCache();
WebApplication app = builder.Build();
app.UseSession();
app.UseOutputCache();

// The session holds the logged-in user.
app.MapPost("/login/{name}", (string name, HttpContext http) => http.Session.SetString("name", name));
app.MapGet("/me", (HttpContext http) => http.Session.GetString("name") is { } name ? Results.Text(name) : Results.Unauthorized());

// A grain holds each basket.
app.MapPost("/basket", async (HttpContext http, IGrainFactory grains) =>
    http.Session.GetString("name") is { } name ? Results.Ok(await grains.GetGrain<IBasketGrain>(name).AddAsync()) : Results.Unauthorized());

// Each server caches prices in its own memory and is notified of changes.
app.MapGet("/prices/{product}", (string product, HybridCache prices, CancellationToken token) =>
    prices.GetOrCreateAsync(product, _ => ValueTask.FromResult(1), cancellationToken: token));
app.MapPut("/prices/{product}/{price:int}", async (string product, int price, HybridCache prices, IOutputCacheStore pages, CancellationToken token) =>
{
    await prices.SetAsync(product, price, cancellationToken: token);
    await pages.EvictByTagAsync("offers", token);
});

// A page is rendered once for all servers, until a price changes.
app.MapGet("/offers", () => $"Offers of {DateTime.UtcNow:O}").CacheOutput(page => page.Tag("offers").SetVaryByHost(false).Expire(TimeSpan.FromHours(1)));

await app.RunAsync();

public interface IBasketGrain : IGrainWithStringKey
{
    Task<int> AddAsync();
}

[GrainType("shop-basket")]
public class BasketGrain([PersistentState("basket")] IPersistentState<Basket> basket) : Grain, IBasketGrain
{
    public async Task<int> AddAsync()
    {
        basket.State.Products++;
        await basket.WriteStateAsync();
        return basket.State.Products;
    }
}

[GenerateSerializer]
public class Basket
{
    [Id(0)]
    public int Products { get; set; }
}
