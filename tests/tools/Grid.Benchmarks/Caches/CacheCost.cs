using System.Diagnostics;
using System.Globalization;
using Grid.Caching;
using Grid.Client;
using Grid.Silo;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Benchmarks.Caches;

/// <summary>
/// Compares <c>IDistributedCache</c> calls and <c>HybridCache</c> hits on Grid and on redis-server
/// (Microsoft.Extensions.Caching.StackExchangeRedis), in interleaved runs. Grid runs both as a separate process, like redis-server, and
/// embedded through <c>AddGrid()</c>.
/// </summary>
internal static class CacheCost
{
    public const string CommandName = "caches";

    private const string Silo = "silo";
    private const int SiloPort = 28511;
    private const int GatewayPort = 28512;
    private const int Keys = 100_000;
    private const int ValueBytes = 200;
    private const int Callers = 64;
    private const int Turns = 10;
    private const int CallsBetweenYields = 256;
    private static readonly TimeSpan TurnTime = TimeSpan.FromMilliseconds(400);
    private static readonly string[] Names = [.. Enumerable.Range(0, Keys).Select(static i => string.Create(CultureInfo.InvariantCulture, $"session:{i}"))];
    private static readonly byte[] Value = new byte[ValueBytes];
    private static readonly DistributedCacheEntryOptions AnHour = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1) };

    /// <param name="arguments">Empty, except when the program starts itself to host the separate silo process.</param>
    public static Task RunAsync(string[] arguments) => arguments is [Silo] ? ServeAsync() : CompareAsync();

    private static async Task ServeAsync()
    {
        using IHost host = await CacheHosts.StartAsync(static builder => builder.AddGrid(), $"Silo:SiloPort={SiloPort}", $"Silo:GatewayPort={GatewayPort}");
        await Console.In.ReadToEndAsync();
        await host.StopAsync();
    }

    private static async Task CompareAsync()
    {
        await using RedisServer? redis = await RedisServer.StartAsync();
        if (redis is null)
            return;
        using Process server = Process.Start(new ProcessStartInfo(Environment.ProcessPath!, [CommandName, Silo]) { RedirectStandardInput = true })!;
        using IHost client = await CacheHosts.StartAsync(static builder => builder.AddGridClient(), $"ConnectionStrings:grid=127.0.0.1:{GatewayPort}");
        using IHost silo = await CacheHosts.StartSiloAsync();
        Contestant[] all =
        [
            new("redis-server", static services => services.AddStackExchangeRedisCache(static options => options.Configuration = RedisServer.Address).AddHybridCache()),
            new("a silo in another process", services => AddGrid(services, client, ReadMode.Linearizable)),
            new("the application is a silo", services => AddGrid(services, silo, ReadMode.Linearizable)),
            new("the same, reading its own copies", services => AddGrid(services, silo, ReadMode.Local)),
        ];
        foreach (Contestant one in all)
        {
            await Parallel.ForEachAsync(Names, new ParallelOptions { MaxDegreeOfParallelism = Callers }, async (key, token) => await one.Cache.SetAsync(key, Value, AnHour, token));
            await one.Hybrid.SetAsync(Names[0], Value);
        }

        await CompareAsync($"IDistributedCache.GetAsync, {ValueBytes} B, {Callers} callers", all, Callers, static async (one, key) =>
        {
            if (await one.Cache.GetAsync(key) is not { Length: ValueBytes })
                throw new InvalidOperationException($"'{key}' is not there.");
        });
        await CompareAsync($"IDistributedCache.SetAsync, {ValueBytes} B, {Callers} callers", all, Callers, static (one, key) => one.Cache.SetAsync(key, Value, AnHour));
        await CompareAsync($"hits of HybridCache, one caller", all[..3], 1, static async (one, _) =>
            await one.Hybrid.GetOrCreateAsync(Names[0], static _ => ValueTask.FromException<byte[]>(new InvalidOperationException("This is no hit."))));

        foreach (Contestant one in all)
            await one.DisposeAsync();
        await client.StopAsync();
        await silo.StopAsync();
        server.StandardInput.Close();
        await server.WaitForExitAsync();
    }

    private static void AddGrid(IServiceCollection services, IHost host, ReadMode reads) => services
        .AddSingleton(host.Services.GetRequiredService<IGrid>())
        .AddGridDistributedCache(options => options.KeyspaceOptions = new KeyspaceOptions { ReadMode = reads })
        .AddGridHybridCache();

    private static async Task CompareAsync(string what, Contestant[] all, int callers, Func<Contestant, string, Task> call)
    {
        double[][] rates = [.. all.Select(static _ => new double[Turns])];
        foreach (Contestant one in all)
            await RateAsync(callers, 4 * TurnTime, key => call(one, key));
        for (int turn = 0; turn < Turns; turn++)
        {
            for (int i = 0; i < all.Length; i++)
            {
                int next = (turn + i) % all.Length;
                rates[next][turn] = await RateAsync(callers, TurnTime, key => call(all[next], key));
            }
        }

        CacheHosts.Print($"{what}, medians of {Turns} turns");
        for (int i = 0; i < all.Length; i++)
        {
            double[] ratios = [.. rates[i].Zip(rates[0], static (own, first) => own / first).Order()];
            CacheHosts.Print($"  {all[i].Name,-34} {rates[i].Order().ElementAt(Turns / 2),12:N0}/s   {ratios[Turns / 2]:0.00} times, quartiles {ratios[Turns / 4]:0.00} and {ratios[Turns * 3 / 4]:0.00}");
        }
    }

    /// <summary>Returns the calls per second of closed-loop callers.</summary>
    private static async Task<double> RateAsync(int callers, TimeSpan time, Func<string, Task> call)
    {
        long start = Stopwatch.GetTimestamp(), calls = 0;
        await Task.WhenAll(Enumerable.Range(0, callers).Select(caller => Task.Run(async () =>
        {
            Random random = new(caller);
            long own = 0;
            while (Stopwatch.GetElapsedTime(start) < time)
            {
                await call(Names[random.Next(Keys)]);

                // Calls that complete synchronously would otherwise starve the other callers.
                if (++own % CallsBetweenYields == 0)
                    await Task.Yield();
            }

            Interlocked.Add(ref calls, own);
        })));
        return calls / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    /// <summary>An application under test, with its caches.</summary>
    private sealed class Contestant : IAsyncDisposable
    {
        private readonly ServiceProvider _services;

        public Contestant(string name, Action<IServiceCollection> add)
        {
            ServiceCollection services = new();
            add(services);
            _services = services.BuildServiceProvider();
            Name = name;
            Cache = _services.GetRequiredService<IDistributedCache>();
            Hybrid = _services.GetRequiredService<HybridCache>();
        }

        public string Name { get; }

        public IDistributedCache Cache { get; }

        public HybridCache Hybrid { get; }

        public ValueTask DisposeAsync() => _services.DisposeAsync();
    }
}
