using System.Runtime.CompilerServices;
#if GRID
using Grid.Client;
using Grid.Kubernetes;
using Grid.Silo;
using Orleans.Configuration;
#endif
using StackExchange.Redis;

// An Orleans application that adds Grid. The lines under GRID are the whole change; Grid.Carts.Plain is the release without them.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.Services.AddHealthChecks();
builder.UseOrleans(silo =>
{
    if (builder.Configuration.GetConnectionString("redis") is { } redis)
    {
        silo.UseRedisClustering(options => options.ConfigurationOptions = ConfigurationOptions.Parse(redis));
#if GRID
        silo.AddRedisGrainStorage("grid", options => options.ConfigurationOptions = ConfigurationOptions.Parse(redis));
#endif
    }
#if GRID
    else if (builder.Configuration["Carts:KubernetesName"] is { } name)
    {
        silo.Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = "grid");
        silo.UseKubernetesMetadata(name, builder.Configuration.GetValue<MetadataMove>("Carts:MetadataMove"));
    }

    silo.AddGrid(grid => grid.ShardCount = 12);
    silo.Services.AddHealthChecks().AddGrid(tags: ["ready"]).AddGridLiveness(tags: ["live"]);
#endif
});

WebApplication app = builder.Build();
app.MapHealthChecks("/ready", new() { Predicate = check => check.Tags.Contains("ready") });
app.MapHealthChecks("/live", new() { Predicate = check => check.Tags.Contains("live") });
app.MapPost("/visits/{name}", (string name, IGrainFactory grains) => grains.GetGrain<IVisitorGrain>(name).VisitAsync());

// Browsers keep this request open, so the web server uses all of its time to stop.
app.MapGet("/events", (CancellationToken aborted) => TypedResults.ServerSentEvents(TicksAsync(aborted)));
#if GRID
IKeyspace<string, string> carts = app.Services.GetRequiredService<IGrid>().GetKeyspace<string, string>("carts");
app.MapPut("/carts/{id}/{product}", async (string id, string product) => (await carts.SetAsync(id, product)).Version);
app.MapGet("/carts/{id}", async (string id) =>
    (await carts.GetAsync(id)).TryGet(out string? product) ? Results.Text(product) : Results.NotFound());

// Only the first request can check a cart out.
IKeyspace<string, bool> checkouts = app.Services.GetRequiredService<IGrid>().GetKeyspace<string, bool>("checkouts");
app.MapPut("/checkouts/{id}", async (string id) =>
    (await checkouts.SetAsync(id, true, SetOptions.IfAbsent)).Applied ? Results.Ok() : Results.Conflict());

// One request at a time can pay for a cart. The payment provider rejects a token that is lower than one that it has seen.
app.MapPost("/payments/{id}", async (string id, IGrid grid, CancellationToken aborted) =>
{
    await using HeldLock? held = await grid.GetLock($"payment-{id}", TimeSpan.FromSeconds(2)).TryAcquireAsync(TimeSpan.Zero, aborted);
    return held is null ? Results.Conflict() : Results.Ok(held.Token);
});
#endif
await app.RunAsync();

static async IAsyncEnumerable<int> TicksAsync([EnumeratorCancellation] CancellationToken aborted)
{
    for (int tick = 0; ; tick++)
    {
        yield return tick;
        await Task.Delay(TimeSpan.FromSeconds(1), aborted);
    }
}

[Alias("carts-visitor")]
public interface IVisitorGrain : IGrainWithStringKey
{
    [Alias("visit")]
    Task<int> VisitAsync();
}

[GrainType("carts-visitor")]
public sealed class VisitorGrain : Grain, IVisitorGrain
{
    private int _visits;

    public Task<int> VisitAsync() => Task.FromResult(++_visits);
}
