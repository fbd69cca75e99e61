using System.Diagnostics;
using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Caching;

/// <summary>
/// Checks that when one application changes a HybridCache entry, an application on another silo stops serving it from memory.
/// </summary>
[Collection(SharedSilos.Name)]
public sealed class HybridCacheTests(StableSilos live)
{
    /// <summary>Options that read only the node's local cache.</summary>
    private static readonly HybridCacheEntryOptions OnlyMemory = new() { Flags = HybridCacheEntryFlags.DisableDistributedCache | HybridCacheEntryFlags.DisableUnderlyingData };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_change_is_new_on_the_other_node_within_milliseconds()
    {
        await using ServiceProvider one = await ApplicationAsync(0, "hybrid-changes"), two = await ApplicationAsync(1, "hybrid-changes");
        HybridCache writer = one.GetRequiredService<HybridCache>(), reader = two.GetRequiredService<HybridCache>();
        await writer.SetAsync("k", "0", cancellationToken: Token);
        await UntilKeptAsync(reader, "k", "0");
        List<double> times = [], writes = [];
        for (int round = 1; round <= 100; round++)
        {
            string value = $"{round}";
            long begun = Stopwatch.GetTimestamp();
            await writer.SetAsync("k", value, cancellationToken: Token);
            long written = Stopwatch.GetTimestamp();
            writes.Add(Stopwatch.GetElapsedTime(begun, written).TotalMilliseconds);
            while (await ReadAsync(reader, "k") != value)
            {
                Assert.True(Stopwatch.GetElapsedTime(written) < Until.Limit, $"round {round}: the old value is served still");

                // The read completes from memory, so yield to give the silos CPU time.
                await Task.Yield();
            }

            times.Add(Stopwatch.GetElapsedTime(written).TotalMilliseconds);
            await UntilKeptAsync(reader, "k", value);
        }

        times.Sort();
        writes.Sort();
        TestContext.Current.TestOutputHelper?.WriteLine($"median {times[50]:0.00} ms, 9 of 10 within {times[90]:0.00} ms, the longest {times[^1]:0.00} ms");

        // On a machine so slow that ten writes take longer than the limit, allow the time of ten writes.
        Assert.True(times[50] < Math.Max(50, 10 * writes[50]), $"the median is {times[50]} ms, and that of the writes {writes[50]} ms");
    }

    [Fact]
    public async Task A_removal_by_key_or_tag_reaches_the_memory_of_the_other_node()
    {
        await using ServiceProvider one = await ApplicationAsync(0, "hybrid-removals"), two = await ApplicationAsync(1, "hybrid-removals");
        HybridCache writer = one.GetRequiredService<HybridCache>(), reader = two.GetRequiredService<HybridCache>();
        foreach (string key in (string[])["a", "b", "c"])
        {
            await writer.SetAsync(key, "old", tags: key == "a" ? [] : ["tag", key], cancellationToken: Token);
            await UntilKeptAsync(reader, key, "old");
        }

        await writer.RemoveAsync("a", Token);
        await UntilKeptAsync(reader, "a", null);
        Assert.Equal("made", await ReadAsync(reader, "a"));
        await writer.RemoveByTagAsync("b", Token);
        await UntilKeptAsync(reader, "b", null);
        Assert.Equal(("made", "old"), (await ReadAsync(reader, "b"), await ReadAsync(reader, "c")));
        await reader.RemoveByTagAsync("tag", Token);
        Assert.Equal("made", await ReadAsync(reader, "c"));
        await writer.RemoveByTagAsync("*", Token);
        await UntilKeptAsync(reader, "a", null);
    }

    [Fact]
    public async Task A_value_built_from_data_older_than_a_removal_is_not_stored()
    {
        await using ServiceProvider one = await ApplicationAsync(0, "hybrid-races"), two = await ApplicationAsync(1, "hybrid-races");
        HybridCache remover = one.GetRequiredService<HybridCache>(), maker = two.GetRequiredService<HybridCache>();
        foreach (string tag in (string[])["", "tag", "*"])
        {
            TaskCompletionSource began = new(), mayEnd = new();
            Task<string> making = maker.GetOrCreateAsync(
                "k" + tag,
                async _ =>
                {
                    began.SetResult();
                    await mayEnd.Task;
                    return "old";
                },
                tags: tag == "tag" ? [tag] : null,
                cancellationToken: Token).AsTask();
            await Until.OverAsync("the factory runs", began.Task);
            await (tag.Length == 0 ? remover.RemoveAsync("k", Token) : remover.RemoveByTagAsync(tag, Token));
            mayEnd.SetResult();
            Assert.Equal("old", await making);
            Assert.Equal("made", await ReadAsync(remover, "k" + tag));
            await Until.AnswersAsync("the maker has the new value", async () => await ReadAsync(maker, "k" + tag) == "made");
        }
    }

    private static ValueTask<string> ReadAsync(HybridCache cache, string key) => cache.GetOrCreateAsync(key, static _ => ValueTask.FromResult("made"), cancellationToken: Token);

    /// <summary>
    /// Waits until a node's local cache has the value, or none for null. If a value is expected, it keeps reading through the grid.
    /// </summary>
    private static async Task UntilKeptAsync(HybridCache cache, string key, string? value)
    {
        long start = Stopwatch.GetTimestamp();
        while (await cache.GetOrCreateAsync(key, static _ => ValueTask.FromResult<string?>(null), OnlyMemory, cancellationToken: Token) != value)
        {
            Assert.True(Stopwatch.GetElapsedTime(start) < Until.Limit, $"{key} is not '{value}' in the node's memory");
            if (value is not null)
                await ReadAsync(cache, key);
            await Task.Yield();
        }
    }

    private async Task<ServiceProvider> ApplicationAsync(int silo, string keyspace)
    {
        GridCluster cluster = await live.HealthyAsync();
        ServiceCollection services = new();
        services.AddSingleton(cluster.ServicesOf(cluster.Silos[silo]).GetRequiredService<IGrid>());
        services.AddGridHybridCache(options => options.Keyspace = keyspace);
        return services.BuildServiceProvider();
    }
}
