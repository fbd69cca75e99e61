#region tutorial
using System.Diagnostics;
#endregion
using System.Net;
#region tutorial
using Grid.Client;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Xunit;

namespace Grid.Examples;

/// <summary>The shop of the tutorial.</summary>
public sealed class Tutorial
{
    /// <summary>The instances share the test's process, so the first one stops instead of being killed.</summary>
    [Fact]
    public async Task The_orders_and_their_counter_outlive_an_instance()
    {
        RunningProgram[] instances = await Program.StartClusterAsync(PrintedProgram, []);
        try
        {
            using HttpClient first = Program.HttpOf(instances[0].Host);
            using HttpClient second = Program.HttpOf(instances[1].Host);
            Assert.Equal("1", await PlaceAsync(first, new Order("Ada", 42)));

            await instances[0].DisposeAsync();

            Assert.Equal("""{"customer":"Ada","total":42}""", await second.GetStringAsync("/orders/1"));
            Assert.Equal(HttpStatusCode.NotFound, (await second.GetAsync("/orders/2")).StatusCode);
            Assert.Equal("2", await PlaceAsync(second, new Order("Bob", 7)));
        }
        finally
        {
            await Program.StopClusterAsync(instances);
        }
    }

    private static async Task<string> PlaceAsync(HttpClient http, Order order) =>
        await (await http.PostAsJsonAsync("/orders", order)).Content.ReadAsStringAsync();

    private static async Task PrintedProgram(string[] args)
    {
        #region tutorial
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();                                                  // Makes this process a silo, and registers IGrid.
        WebApplication app = builder.Build();

        app.MapPost("/orders", async (Order order, IGrid grid) =>
        {
            long id = await grid.GetKeyspace<string, long>("counters").IncrementAsync("orders");
            await grid.GetKeyspace<long, Order>("orders").SetAsync(id, order);
            return id;
        });

        app.MapGet("/orders/{id}", async (long id, IGrid grid) =>
        {
            GridValue<Order> order = await grid.GetKeyspace<long, Order>("orders").GetAsync(id);
            return order.Found ? Results.Ok(order.Value) : Results.NotFound();
        });

        app.MapPost("/crash", () => Process.GetCurrentProcess().Kill());    // Only for this tutorial.

        await app.RunAsync();
        #endregion
    }

    #region tutorial
    record Order(string Customer, decimal Total);
    #endregion
}
