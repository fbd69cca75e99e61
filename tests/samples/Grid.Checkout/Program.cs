using Grid.Caching;
using Grid.Checkout;
using Grid.Client;
using Grid.Silo;
using Grid.WorkQueues;
#if NEXT
using Orleans.Serialization;
#endif

// An application that hosts a silo. Grid.Checkout.Next is its next release, which has the lines under NEXT.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.AddGrid();
builder.Services.Configure<GridClientOptions>(static client =>
{
    client.StrictTypes = true;
    client.Timeout = TimeSpan.FromMinutes(1);
});
builder.Services.AddGridHybridCache();
builder.Services.AddGridWorker<Payout, PayoutHandler>("payouts");
builder.Services.AddSingleton<Shop>().AddSingleton<Tallies>();
builder.Services.AddHealthChecks().AddGrid();
builder.Services.AddGridProcedure<AddItem>();
#if NEXT
builder.Services.AddGridProcedure<AddItems>();
builder.Services.AddSerializer(static orleans => orleans.AddJsonSerializer(static type => type == typeof(Aisle)));
#endif

WebApplication app = builder.Build();
app.MapHealthChecks("/ready");
app.MapPost("/open", static (Shop shop) => shop.OpenAsync());
app.MapPost("/visits/{customer}", static (int customer, Shop shop) => shop.VisitAsync(customer));
app.MapPost("/tallies", static (Tallies tallies) => tallies.DescribeAsync());
app.MapPost("/totals", static (Shop shop) => shop.SumAsync());
#if NEXT
app.MapPost("/await-procedure/{seconds}", static async (int seconds, IGrid grid) =>
{
    try
    {
        await grid.WaitForProcedureAsync(AddItems.Call, TimeSpan.FromSeconds(seconds));
        return "everywhere";
    }
    catch (GridTimeoutException timeout)
    {
        return timeout.Message;
    }
});
#endif
await app.RunAsync();
