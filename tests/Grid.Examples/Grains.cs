#region grains
using Grid.OrleansProviders;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Storage;
using Xunit;

namespace Grid.Examples;

/// <summary>Grains whose state is in the grid.</summary>
public sealed class Grains
{
    [Fact]
    public Task A_basket_keeps_what_was_put_into_it() => Program.RunAsync(PrintedProgram, static async host =>
    {
        using HttpClient http = Program.HttpOf(host);
        (await http.PostAsync("/baskets/ada/tea", null)).EnsureSuccessStatusCode();
        Assert.Equal("2", await (await http.PostAsync("/baskets/ada/milk", null)).Content.ReadAsStringAsync());
        (await http.PostAsync("/baskets/bob/milk", null)).EnsureSuccessStatusCode();
        Assert.Equal(["ada"], await FindOwnersAsync(host.Services));

        await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IProductGrain>("tea").SellAsync();
        GrainState<int> stock = new();
        await host.Services.GetRequiredService<IGrainStorage>().ReadStateAsync("stock", GrainId.Create("product", "tea"), stock);
        Assert.Equal(-1, stock.State);
    });

    private static async Task<List<string>> FindOwnersAsync(IServiceProvider services)
    {
        List<string> owners = [];

        #region query-grains
        GrainStates<Basket> baskets = new(services, "basket");
        await baskets.CreateIndexAsync(b => b.Products);
        await foreach ((GrainId grain, Basket basket) in baskets.Query().Where(b => b.Products.Contains("tea")).WithKeys())
            owners.Add(grain.Key.ToString()!);
        #endregion

        return owners;
    }

    private static async Task PrintedProgram(string[] args)
    {
        #region grains
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.UseOrleans(silo => silo                                     // Configure every silo the same way.
            .AddGridGrainStorageAsDefault()                                 // For state that doesn't name a provider.
            .AddGridGrainStorage("PubSubStore")                             // For Orleans stream subscriptions.
            .UseGridReminderService());
        WebApplication app = builder.Build();

        app.MapPost("/baskets/{owner}/{product}", (string owner, string product, IGrainFactory grains) => grains.GetGrain<IBasketGrain>(owner).AddAsync(product));

        await app.RunAsync();
        #endregion
    }
}

#region grains
public interface IBasketGrain : IGrainWithStringKey
{
    Task<int> AddAsync(string product);
}

public class BasketGrain([PersistentState("basket")] IPersistentState<Basket> basket) : Grain, IBasketGrain
{
    public async Task<int> AddAsync(string product)
    {
        basket.State.Products.Add(product);
        await basket.WriteStateAsync();                                     // Replicated before the call returns.
        return basket.State.Products.Count;
    }
}

[GenerateSerializer]                                                        // Orleans deserializes only known types.
public class Basket
{
    [Id(0)]
    public List<string> Products { get; set; } = [];
}
#endregion

public interface IProductGrain : IGrainWithStringKey
{
    Task<decimal> SellAsync();
}

#region placed-grains
[PlaceWithState("stock")]                                                   // The name is optional if the grain has one state.
public class ProductGrain(
    [PersistentState("stock")] IPersistentState<int> stock,
    [PersistentState("price")] IPersistentState<decimal> price) : Grain, IProductGrain
{
    public async Task<decimal> SellAsync()
    {
        stock.State--;
        await stock.WriteStateAsync();                                      // The primary is in this process.
        return price.State;
    }
}
#endregion
