using System.Buffers;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Grid.Client;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Benchmarks.Caches;

/// <summary>
/// Compares hits of the near cache with those of <see cref="IMemoryCache"/>, in interleaved runs on one thread. It also measures how soon
/// another client's write replaces a cached value. The silo runs in this process, and the client reaches it through its gateway.
/// </summary>
internal static class NearCacheCost
{
    public const string CommandName = "near";

    private const int Turns = 101;
    private const int ReadsPerTurn = 10_000;
    private const int Changes = 40;
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(3);
    private static readonly KeyspaceOptions Local = new() { ReadMode = ReadMode.Local };

    public static async Task RunAsync()
    {
        using IHost silo = await CacheHosts.StartSiloAsync();
        using IHost client = await CacheHosts.StartAsync(
            static builder => builder.AddGridClient(static options => options.MaxNearCacheBytes = 512 << 20),
            $"ConnectionStrings:grid={silo.Services.GetRequiredService<ILocalSiloDetails>().GatewayAddress.Endpoint}");
        IGrid grid = client.Services.GetRequiredService<IGrid>();

        // The large run comes first, because the small one would otherwise measure code that is not optimized yet.
        foreach (int keys in (int[])[100_000, 1000])
            await CompareAsync(grid, keys);
        await MeasureDelayAsync(grid, silo.Services.GetRequiredService<IGrid>());
        await client.StopAsync();
        await silo.StopAsync();
    }

    private static async Task CompareAsync(IGrid grid, int count)
    {
        // As in an application, the key of a read is another string than the one that was stored.
        string[] keys = [.. Enumerable.Range(0, count).Select(static i => string.Create(CultureInfo.InvariantCulture, $"product:{i}"))];
        byte[][] binaryKeys = Array.ConvertAll(keys, Encoding.UTF8.GetBytes);
        await using ServiceProvider services = new ServiceCollection().AddMemoryCache().BuildServiceProvider();
        IMemoryCache memory = services.GetRequiredService<IMemoryCache>();
        Array.ForEach(keys, key => memory.Set(new string(key), new string('v', 100)));
        IKeyspace<string, string> texts = await FillAsync(grid, $"texts{count}", keys, new string('v', 100));
        IKeyspace<string, ImmutableProduct> immutable = await FillAsync(grid, $"immutable{count}", keys, new ImmutableProduct("Green tea", 4.5m));
        IKeyspace<string, Product> mutable = await FillAsync(grid, $"mutable{count}", keys, new Product("Green tea", 4.5m));
        ArrayBufferWriter<byte> buffer = new();
        (string Name, Func<int, bool> Hit)[] reads =
        [
            ("IMemoryCache", i => memory.TryGetValue(keys[i], out string? _)),
            ("string", i => IsHit(texts.GetAsync(keys[i]))),
            ("immutable record", i => IsHit(immutable.GetAsync(keys[i]))),
            ("bytes into a buffer", i =>
            {
                buffer.ResetWrittenCount();
                return IsHit(texts.Bytes.GetAsync(binaryKeys[i], buffer));
            }),
            ("record, deserialized", i => IsHit(mutable.GetAsync(keys[i]))),
        ];

        Random random = new(1);
        for (long began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < WarmUp;)
            RunTurn();
        (double Ns, double Bytes, int Hits)[][] turns = [.. Enumerable.Range(0, Turns).Select(_ => RunTurn())];
        CacheHosts.Print($"{count:N0} keys, read at random; the median of {Turns} turns");
        for (int i = 0; i < reads.Length; i++)
        {
            (double ns, double bytes, int hits) = Median(turns.Select(turn => turn[i]));
            double ratio = Median(turns.Select(turn => turn[i].Ns / turn[0].Ns));
            CacheHosts.Print($"  {reads[i].Name,-22} {ns,6:0} ns {ratio,5:0.00} x {bytes,5:0} B {100.0 * hits / ReadsPerTurn,6:0.0}% hits");
        }

        (double Ns, double Bytes, int Hits)[] RunTurn() =>
            Array.ConvertAll(reads, read => Measure(read.Hit, [.. Enumerable.Range(0, ReadsPerTurn).Select(_ => random.Next(count))]));
    }

    private static async Task<IKeyspace<string, T>> FillAsync<T>(IGrid grid, string name, string[] keys, T value)
    {
        IKeyspace<string, T> keyspace = grid.GetKeyspace<string, T>(name, Local);
        foreach (string[] chunk in keys.Chunk(1000))
            await keyspace.SetManyAsync(Array.ConvertAll(chunk, key => KeyValuePair.Create(key, value)));
        for (int round = 0; round < 3; round++)
        {
            foreach (string[] chunk in keys.Chunk(1000))
                await keyspace.GetManyAsync(chunk);
            await Task.Delay(100);
        }

        return keyspace;
    }

    private static (double Ns, double Bytes, int Hits) Measure(Func<int, bool> hit, int[] order)
    {
        (long allocated, long began, int hits) = (GC.GetAllocatedBytesForCurrentThread(), Stopwatch.GetTimestamp(), 0);
        foreach (int key in order)
            hits += hit(key) ? 1 : 0;
        double ns = Stopwatch.GetElapsedTime(began).TotalNanoseconds;
        return (ns / order.Length, (GC.GetAllocatedBytesForCurrentThread() - allocated) / (double)order.Length, hits);
    }

    private static bool IsHit<T>(ValueTask<T> read)
    {
        if (read.IsCompletedSuccessfully)
            return true;
        read.AsTask().Wait();
        return false;
    }

    private static async Task MeasureDelayAsync(IGrid reader, IGrid writer)
    {
        IKeyspace<string, int> cached = reader.GetKeyspace<string, int>("changing", Local);
        List<double> delays = [];
        for (int value = 1; value <= Changes; value++)
        {
            await cached.GetAsync("key");
            await Task.Delay(50);
            await cached.GetAsync("key");
            await writer.GetKeyspace<string, int>("changing").SetAsync("key", value);
            long began = Stopwatch.GetTimestamp();
            while ((await cached.GetAsync("key")).Value != value)
                await Task.Yield();
            delays.Add(Stopwatch.GetElapsedTime(began).TotalMilliseconds);
        }

        CacheHosts.Print($"Another client's write is visible after {Median(delays):0.0} ms (median of {Changes}), at most {delays.Max():0.0} ms");
    }

    private static T Median<T>(IEnumerable<T> values)
    {
        T[] sorted = [.. values.Order()];
        return sorted[sorted.Length / 2];
    }

    [GenerateSerializer]
    [ImmutableObject(true)]
    internal sealed record ImmutableProduct(string Name, decimal Price);

    [GenerateSerializer]
    internal sealed record Product(string Name, decimal Price);
}
