using System.Net;
#region quick-start
using Grid.Client;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Xunit;

namespace Grid.Examples;

/// <summary>A web application whose instances are the silos of a grid.</summary>
public sealed class QuickStart
{
    [Fact]
    public Task A_web_application_keeps_orders_in_its_own_grid() => Program.RunAsync(PrintedProgram, static async host =>
    {
        using HttpClient http = Program.HttpOf(host);
        Assert.Equal(HttpStatusCode.NotFound, (await http.GetAsync("/orders/17")).StatusCode);
        (await http.PutAsJsonAsync("/orders/17", new Order("Ada", 12.50m))).EnsureSuccessStatusCode();
        Assert.Equal(new Order("Ada", 12.50m), await http.GetFromJsonAsync<Order>("/orders/17"));
    });

    private static async Task PrintedProgram(string[] args)
    {
        #region quick-start
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        WebApplication app = builder.Build();

        app.MapPut("/orders/{id}", async (string id, Order order, IGrid grid) =>
            await grid.GetKeyspace<string, Order>("orders").SetAsync(id, order, SetOptions.ExpireAfter(TimeSpan.FromHours(1))));

        app.MapGet("/orders/{id}", async (string id, IGrid grid) =>
            (await grid.GetKeyspace<string, Order>("orders").GetAsync(id)).TryGet(out Order? order) ? Results.Ok(order) : Results.NotFound());

        await app.RunAsync();
        #endregion
    }

    #region quick-start
    record Order(string Customer, decimal Total);
    #endregion
}
