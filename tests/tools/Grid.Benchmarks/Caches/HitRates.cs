using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using StackExchange.Redis;

namespace Grid.Benchmarks.Caches;

/// <summary>
/// Compares the hit rates of Grid and redis-server under the same total memory limit, which fits only part of the entries. Keys follow a
/// Zipf distribution, with and without interleaved one-time scans. Each miss is followed by a set.
/// </summary>
internal static class HitRates
{
    public const string CommandName = "hits";

    private const int MemoryMiB = 64;
    private const int Keys = 1_000_000;
    private const int Requests = 2_000_000;
    private const int ScanEvery = 250_000;
    private const int ScanKeys = 100_000;
    private const int Callers = 128;
    private const int LeastBytes = 50;
    private const int MostBytes = 350;
    private const double Skew = 0.9;
    private static readonly byte[] Value = new byte[MostBytes];

    private delegate ValueTask<bool> Get(byte[] key);

    private delegate Task Set(byte[] key, ReadOnlyMemory<byte> value);

    public static async Task RunAsync()
    {
        int[] alone = Load(scans: false), scanned = Load(scans: true);
        CacheHosts.Print($"{Keys:N0} keys with values of {LeastBytes} to {MostBytes} B, {MemoryMiB} MiB, {Requests:N0} requests by Zipf's law ({Skew}), the second half counts; and a scan of {ScanKeys:N0} keys after each {ScanEvery:N0}");
        foreach (string policy in (string[])["allkeys-lru", "allkeys-lfu"])
        {
            foreach (int[] load in (int[][])[alone, scanned])
            {
                await using RedisServer? redis = await RedisServer.StartAsync("--maxmemory", $"{MemoryMiB}mb", "--maxmemory-policy", policy);
                if (redis is null)
                    return;
                IDatabase cache = redis.Client.GetDatabase();
                double rate = await RunAsync(load, async key => (await cache.StringGetAsync(key)).HasValue, (key, value) => cache.StringSetAsync(key, value));
                string used = (await redis.Client.GetServer(RedisServer.Address).InfoAsync("memory"))[0].Single(static line => line.Key == "used_memory").Value;
                Report($"redis-server {policy}", load == scanned, rate, long.Parse(used, CultureInfo.InvariantCulture));
            }
        }

        foreach (EvictionPolicy policy in (EvictionPolicy[])[EvictionPolicy.LeastRecentlyUsed, EvictionPolicy.LeastFrequentlyUsed])
        {
            foreach (int[] load in (int[][])[alone, scanned])
            {
                using IHost silo = await CacheHosts.StartSiloAsync($"Grid:MemoryMax={MemoryMiB}MiB", $"Grid:Keyspaces:pages:Eviction={policy}", "Grid:ShardCount=8");
                IKeyspace cache = silo.Services.GetRequiredService<IGrid>().GetKeyspace("pages");
                double rate = await RunAsync(load, async key => await cache.GetAsync(key) is not null, (key, value) => cache.SetAsync(key, value.Span).AsTask());
                Report($"Grid {policy}", load == scanned, rate, silo.Services.GetRequiredService<PagePool>().Memory.UsedBytes);
                await silo.StopAsync();
            }
        }
    }

    private static void Report(string name, bool hasScans, double rate, long bytes) =>
        CacheHosts.Print($"  {name,-28} {(hasScans ? "with scans" : "alone"),-11} {100 * rate:0.0}% hits, {bytes / 1048576.0:0.0} MiB used");

    /// <summary>Returns the hit rate of the Zipf-distributed requests in the second half of the load.</summary>
    private static async Task<double> RunAsync(int[] load, Get get, Set set)
    {
        int next = -1, hits = 0, requests = 0;
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => Task.Run(async () =>
        {
            for (int i = Interlocked.Increment(ref next); i < load.Length; i = Interlocked.Increment(ref next))
            {
                int number = load[i];
                byte[] key = Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"page:{number}"));
                bool isHit = await get(key);
                if (!isHit)
                    await set(key, Value.AsMemory(0, LeastBytes + (int)((uint)number * 2654435761u % (MostBytes - LeastBytes))));
                if (i < load.Length / 2 || number >= Keys)
                    continue;
                Interlocked.Increment(ref requests);
                if (isHit)
                    Interlocked.Increment(ref hits);
            }
        })));
        return hits / (double)requests;
    }

    /// <summary>Returns the sequence of requested keys, which is the same for all servers.</summary>
    private static int[] Load(bool scans)
    {
        double[] sums = new double[Keys];
        double sum = 0;
        for (int i = 0; i < Keys; i++)
            sums[i] = sum += Math.Pow(i + 1, -Skew);
        Random random = new(1);
        int[] names = [.. Enumerable.Range(0, Keys)];
        random.Shuffle(names);
        List<int> load = [];
        for (int i = 0, scanned = Keys; i < Requests; i++)
        {
            int found = Array.BinarySearch(sums, random.NextDouble() * sum);
            load.Add(names[Math.Min(found < 0 ? ~found : found, Keys - 1)]);
            if (!scans || i % ScanEvery != ScanEvery - 1)
                continue;
            load.AddRange(Enumerable.Range(scanned, ScanKeys));
            scanned += ScanKeys;
        }

        return [.. load];
    }
}
