using Grid.Caching;
using Grid.Checkout;
using Grid.Client;
using Grid.Silo;
using Grid.WorkQueues;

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
builder.Services.AddSingleton<Shop>();
builder.Services.AddHealthChecks().AddGrid();
builder.Services.AddGridProcedure<AddItem>();
#if NEXT
builder.Services.AddGridProcedure<AddItems>();
#endif

WebApplication app = builder.Build();
app.MapHealthChecks("/ready");
app.MapPost("/open", static (Shop shop) => shop.OpenAsync());
app.MapPost("/visits/{customer}", static (int customer, Shop shop) => shop.VisitAsync(customer));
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
